# Part of scripts/release: makes the image, in the format of `docker save`.
# `docker build` would need a daemon, and writes the current time into the image.

make_image() {
    local root=$work/root
    mkdir -p "$root"/{etc,state}
    install "$files/beamlink" "$root"
    put -t "$root/licenses" "$files"/*LICENSE*
    gzip -n "$root/licenses/THIRD-PARTY-LICENSES"
    # glibc asks DNS alone if this file is missing.
    echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
    pack -C "$root" -cf "$work/layer.tar" beamlink etc licenses
    pack -C "$root" --owner=65532 --group=65532 -rf "$work/layer.tar" state

    jq -c --arg architecture "$architecture" --arg created "$created" --arg layer "$(sha256sum <"$work/layer.tar" | cut -d' ' -f1)" \
        '{$architecture, os: "linux", $created, config: ., history: [{$created}], rootfs: {type: "layers", diff_ids: ["sha256:" + $layer]}}' \
        deploy/image/config.json >"$work/config.json"
    jq -nc --arg tag "beamlink:$version" '[{Config: "config.json", RepoTags: [$tag], Layers: ["layer.tar"]}]' >"$work/manifest.json"
    pack -C "$work" -c manifest.json config.json layer.tar | gzip -n >"$work/out/beamlink-image-$architecture-v$version.tar.gz"
}

# Part of scripts/release: turns the packages of `cargo metadata` into a list of components (CycloneDX 1.5).

def component($kind): {
  type: "library", name, version,
  purl: "pkg:\($kind)/\(.name)@\(.version | @uri)",
  # Old crates write MIT/Apache-2.0.
  licenses: [{expression: (.license | gsub(" */ *"; " OR "))}]
};

([$lock | split("[[package]]")[] | capture("name = \"(?<name>.*)\"\nversion = \"(?<version>.*)\"\n.*\nchecksum = \"(?<value>.*)\"")
  | {key: "\(.name) \(.version)", value}] | from_entries) as $checksums
| {
  bomFormat: "CycloneDX", specVersion: "1.5", version: 1,
  metadata: {timestamp: $created, component: (.[] | select(.name == "beamlink") | component("cargo") | .type = "application")},
  components: [
    (.[] | select(.source) | component("cargo") + {hashes: [{alg: "SHA-256", content: $checksums["\(.name) \(.version)"]}]}),
    ({name: "rust-std", version: $rust, license: "MIT OR Apache-2.0"} | component("generic")),
    ({name: "glibc", version: $glibc, license: "LGPL-2.1-or-later"} | select(.version != "") | component("generic"))
  ]
}

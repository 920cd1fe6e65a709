//! The table of all findings. Each is detected in one file of `findings/`: search there for its name in this enum.

// To add a finding:
//
// 1. Add a row to the table `codes!`, before the findings that it can cause. `explain` and
//    docs/TROUBLESHOOTING.md are generated from it.
// 2. If it needs an answer that nodes are not asked for yet, add a field to `Facts` in
//    `survey/facts.rs`, and ask for it in `questions.rs` beside that file.
// 3. Detect it in one file of `findings/`, from the answers of all nodes and without I/O.
//    `majority.rs` finds the nodes that differ from most others. A new file must be called by
//    `findings` in `mod.rs`.
// 4. Add a unit test. If real nodes can be given the fault, also add it to `tests/doctor/`, which
//    starts five. The finding must not appear in the healthy set-ups of `catalogue::`. Its remedy
//    must follow these rules:
//    - It names each possible cause, the most likely first. It does not advise a setting that the
//      doctor has seen to be in place.
//    - If it can merge two clusters, `findings/doubt.rs` must begin the remedy with a warning.
//    - It must not restart an ExESDB node. Put a command for ExESDB into
//      `findings/exesdb/commands.rs`, and run it in `tests/eventstore/remedies.rs`. Elixir of more
//      than two statements belongs in a template in `commands/`.
//    - Each step says what it does to a node: `passive`, `connects`, `joins` or `restarts`, from
//      `remedy.rs`. That decides on the precautions beside ExESDB.
// 5. Run `cargo run -- explain --all > docs/TROUBLESHOOTING.md`, `cargo test -p beamlink-doctor`
//    and `cargo test --test integration doctor:: -- --include-ignored`.

use std::fmt;
use std::sync::LazyLock;

use super::remedy::{Role, Steps, connects, joins, passive, restarts};
use super::severity::Severity;

/// A group of the doctor's checks. Every finding belongs to one section.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Section {
    /// The host that the doctor runs on.
    Host,
    /// How the nodes find each other, for example by gossip heartbeats.
    Discovery,
    /// Each node by itself.
    Nodes,
    /// All nodes compared with each other.
    Whole,
    /// The stores of ExESDB and ReckonDB.
    ExEsdb,
}

impl Section {
    /// All sections, in the order in which they are shown.
    pub const ALL: [Section; 5] = [
        Section::Host,
        Section::Discovery,
        Section::Nodes,
        Section::Whole,
        Section::ExEsdb,
    ];

    /// Returns the section's name, as accepted by `beamlink doctor --only`.
    pub fn name(self) -> &'static str {
        match self {
            Section::Host => "host",
            Section::Discovery => "discovery",
            Section::Nodes => "nodes",
            Section::Whole => "whole",
            Section::ExEsdb => "exesdb",
        }
    }

    /// Returns the section's heading in a report.
    pub fn title(self) -> &'static str {
        match self {
            Section::Host => "This host",
            Section::Discovery => "Discovery",
            Section::Nodes => "Each node",
            Section::Whole => "The cluster",
            Section::ExEsdb => "Stores",
        }
    }

    /// Returns the section with that name.
    pub fn named(name: &str) -> Option<Section> {
        Section::ALL
            .into_iter()
            .find(|section| section.name() == name)
    }
}

struct Entry {
    name: &'static str,
    section: Section,
    severity: Severity,
    title: &'static str,
    means: &'static str,
    more: &'static str,
}

/// Makes an enum and its table. A code comes before those that it can cause.
macro_rules! codes {
    ($($code:ident = $name:literal, $section:ident, $severity:ident {
        title: $title:literal,
        means: $means:literal,
        remedy: $remedy:expr,
        more: $more:literal $(,)?
    })*) => {
        /// The kinds of problems that the doctor can find. A cause sorts before its possible
        /// consequences.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum Code {
            $(#[doc = $title] $code,)*
        }

        impl Code {
            /// All codes, the likeliest cause first.
            pub const ALL: &[Code] = &[$(Code::$code,)*];

            /// Returns the default remedy.
            pub(crate) fn steps(self) -> Steps {
                match self {
                    $(Code::$code => $remedy,)*
                }
            }

            fn entry(self) -> Entry {
                match self {
                    $(Code::$code => Entry {
                        name: $name,
                        section: Section::$section,
                        severity: Severity::$severity,
                        title: $title,
                        means: $means,
                        more: $more,
                    },)*
                }
            }
        }
    };
}

fn node() -> Steps {
    passive("NODE").role(Role::Node)
}

fn inspect() -> Steps {
    passive("")
        .command("beamlink inspect NODE")
        .role(Role::Inspect)
}

fn wait() -> Steps {
    passive("")
        .command("beamlink validate NODE --replicas N --wait 120")
        .text(" succeeds, where N is the number of nodes with the store")
        .role(Role::Wait)
}

/// Returns the remedy for an erased store, which tells the user to run the commands `restore` and
/// `compare` on the `host` of the backup. Pass no host if no backup is known, and the commands have
/// the placeholder `DIR`.
pub(crate) fn restore(restore: String, compare: String, host: Option<&str>) -> Steps {
    let run = match host {
        Some(host) => passive(format!(
            ". On {host} or its Docker host, as root or the owner of the backup, run "
        ))
        .command(restore),
        None => passive(". Run ")
            .command(restore)
            .text(", where DIR is the directory of a backup, or an export"),
    };
    stop_writes()
        + passive(". Wait until each node of the store runs")
        + run
        + passive(
            ". If you have exported the members just before the loss, add those files to that \
             command and to the comparison. If it prints a plan and another command, read the plan \
             before you run that. Start the writes only after ",
        )
        .command(compare)
        .text(" has succeeded")
}

fn by_hand() -> Steps {
    connects(". Until then, connect it by hand (Node.connect/1)").role(Role::ByHand)
}

/// The step before an export. ExESDB is a library, so an application that writes often contains
/// it, and then deletes its replica when it stops. Queued appends can overwrite each other when the
/// quorum returns, so the user waits until their callers have timed out.
pub(crate) const STOP_WRITES: &str = "stop the writes, but no node or application that contains \
    ExESDB, and wait 10 s for appends under way";

/// The beginning of each remedy that lets a node join, in the output of `explain`.
const JOINING: &str = "with ExESDB, stop the writes first, as \"Restart or start a member\" in \
    docs/guides/operate-exesdb.md says. Then ";

fn stop_writes() -> Steps {
    passive(format!(
        "fix the running nodes (docs/SAFETY.md), through one node of each side if they are not \
         connected. Then {STOP_WRITES}"
    ))
    .role(Role::StopWrites)
}

codes! {
    CookieFileMode = "cookie-file-mode", Host, Fault {
        title: "Other users can read the cookie file",
        means: "OTP refuses a cookie file that its group or others can access, and a node that \
            reads it does not start",
        remedy: connects("chmod 400 the file"),
        more: "`auth:init_cookie/0` fails with \"must be accessible by owner only\". `-setcookie` \
            and `RELEASE_COOKIE` hide the problem until somebody opens a remote shell.",
    }
    NameForm = "name-form", Nodes, Fault {
        title: "Long and short names are mixed",
        means: "nodes with short names (no dot in the host) and long names never connect",
        remedy: restarts(
            "start it like the others: --sname or RELEASE_DISTRIBUTION=sname for short names, \
             --name or =name for long ones. All nodes need the same form. Stored data can depend \
             on the old name"
        ),
        more: "The dialling node logs \"System running to use fully qualified hostnames\" or \
            \"System NOT running ...\". libcluster logs at most \"unable to connect\".",
    }
    StrategyMalformed = "strategy-malformed", Whole, Fault {
        title: "A topology is malformed",
        means: "this topology dials nobody, and libcluster may log nothing about it",
        remedy: restarts(
            "correct the topology, as in [strategy: Cluster.Strategy.Epmd, config: [hosts: \
             [:\"app@host\"]]], for the next start of the node"
        ),
        more: "The doctor reads the topologies that `Cluster.Supervisor` was started with. This is \
            a hint if the node has peers all the same.",
    }
    StrategyNotRunning = "strategy-not-running", Whole, Fault {
        title: "Discovery does not run",
        means: "unless its application connects nodes itself, the node looks for nobody",
        remedy: restarts(
            "add {Cluster.Supervisor, [topologies]} to the application's children. If it is \
             there, read the node's log for why the strategy stopped"
        ),
        more: "libcluster does not start by itself, and dns_cluster does nothing with `query: \
            :ignore`, which Phoenix passes unless DNS_CLUSTER_QUERY is set. This is a hint unless \
            the node is alone, another member is known, and nothing else explains that.",
    }
    StrategyListsNobody = "strategy-lists-nobody", Whole, Fault {
        title: "A strategy lists nobody",
        means: "this strategy dials nobody",
        remedy: restarts(
            "correct the strategy's query, selector or file. If that is right, correct the name \
             servers of the node's host (/etc/resolv.conf), or its access to the source"
        ),
        more: "The node itself asks DNS, Kubernetes or EPMD, as its strategy does. `nxdomain` \
            means that a name has no address. A list that has only the node itself is a hint, \
            unless another member is known.",
    }
    StrategyWrongNames = "strategy-wrong-names", Whole, Fault {
        title: "A strategy dials names that the nodes do not have",
        means: "a node answers only to its exact name, so these attempts fail",
        remedy: restarts(
            "start each node under the name that is dialled (RELEASE_DISTRIBUTION, RELEASE_NODE), \
             or correct the strategy. Stored data can depend on the old name"
        ),
        more: "Strategies for DNS dial `basename@address`, but a release has a short name by \
            default. An IPv6 address also needs `-proto_dist inet6_tcp`.",
    }
    SameNameTwice = "same-name-twice", Discovery, Fault {
        title: "Two nodes have the same name",
        means: "two machines gossip one node name, and each peer reaches only one of them",
        remedy: restarts(
            "give each node its own name (RELEASE_NODE, --sname, the container's hostname)"
        ),
        more: "EPMD detects duplicates only on one host. Containers often share a `hostname:` or \
            `RELEASE_NODE`.",
    }
    HostResolvesElsewhere = "host-resolves-elsewhere", Nodes, Fault {
        title: "A host name resolves wrongly",
        means: "peers that dial the node reach another machine, or none",
        remedy: restarts("correct /etc/hosts, DNS or the container's network alias"),
        more: "Peers dial the host in a node's name, not the source of its heartbeats. In \
            containers, use the host name or an alias on the shared network. Behind NAT, the outer \
            address must forward EPMD's port and the node's.",
    }
    HostUnresolved = "host-unresolved", Nodes, Fault {
        title: "A host name has no address",
        means: "the node cannot be dialled",
        remedy: connects(
            "add the host to DNS or /etc/hosts, or attach both containers to one network"
        ),
        more: "Docker resolves container names only on user-defined networks.",
    }
    HostSilent = "host-silent", Nodes, Fault {
        title: "A host does not answer",
        means: "the host is down, or a firewall drops everything",
        remedy: joins(
            "check that the machine runs and is on the network, then its firewall"
        ),
        more: "A closed port refuses at once. Silence can also mean a wrong address.",
    }
    ViaFailed = "via-failed", Nodes, Fault {
        title: "The far end of --via does not reach a node",
        means: "the node was not examined; the cause may be the node, the network or the far end",
        remedy: connects(
            "run the doctor again with a --via that leads to the node's own host or container"
        ),
        more: "With --via, the far end opens the connections, so the doctor learns less about why \
            one fails.",
    }
    EpmdDown = "epmd-down", Nodes, Fault {
        title: "No EPMD runs on a host",
        means: "other nodes cannot look up the node's port, so new connections fail",
        remedy: joins("start the node if it is down, which also starts EPMD") + restarts(
            ". If it runs, look for ERL_EPMD_PORT and ERL_EPMD_ADDRESS there, or start EPMD: \
             epmd -daemon"
        ),
        more: "Existing connections continue. Nodes with OTP 25 or later register again within \
            seconds. From another host, a firewall that rejects connections to EPMD, or a proxy \
            that closes them, looks the same.",
    }
    EpmdSilent = "epmd-silent", Nodes, Fault {
        title: "EPMD's port does not answer",
        means: "the host is down or cut off, a firewall drops TCP 4369, or EPMD hangs",
        remedy: joins(
            "check that the host is up. If it is, allow TCP 4369 between the nodes, or publish it \
             from the container"
        ),
        more: "The distribution ports must be open, too. \
            `inet_dist_listen_min` and `_max` limit their range.",
    }
    NodeUnknown = "node-unknown", Nodes, Fault {
        title: "EPMD does not know the node",
        means: "the node is not running, has another name, or has lost its EPMD",
        remedy: joins(
            "start the node, or correct its name; `beamlink names HOST` lists the registered \
             nodes"
        ),
        more: "A node runs unregistered if it has `-erl_epmd_port` and no EPMD, and for some \
            seconds after EPMD was restarted.",
    }
    StalePort = "epmd-stale-port", Nodes, Fault {
        title: "EPMD returns a wrong port",
        means: "the registration is older than the node, or the port is unreachable from here",
        remedy: restarts(
            "check where the node listens (ss -ltnp). If only on 127.0.0.1, change \
             inet_dist_use_interface; if on that port, open it in the firewall; if on another \
             one, stop the program that keeps the old registration, or restart EPMD"
        ),
        more: "A forked child, a proxy or a forwarded container port can keep the registration of \
            a dead node open. Running nodes register again within seconds.",
    }
    NodeFrozen = "node-frozen", Nodes, Fault {
        title: "A node is frozen",
        means: "its port accepts connections but does not answer: the process is stopped or \
            swapped out, or all schedulers are busy",
        remedy: connects(
            "check the process (state T or D in ps, memory, a paused container), and let it \
             continue: kill -CONT PID, docker unpause NAME"
        ),
        more: "Peers list the node until `net_ticktime` has passed, and calls to it hang. If it \
            never answers again, use `kill -9`, because an ExESDB node deletes its replica when \
            it stops gracefully.",
    }
    TlsOnly = "tls-only", Nodes, Fault {
        title: "Only some nodes use TLS",
        means: "nodes without `-proto_dist inet_tls` cannot connect to it",
        remedy: restarts("start all nodes with the same -proto_dist"),
        more: "EPMD does not know which nodes use TLS.",
    }
    PlainOnly = "plain-only", Nodes, Fault {
        title: "A node does not use TLS",
        means: "nodes with `-proto_dist inet_tls` cannot connect to it",
        remedy: restarts("start it with the other nodes' -proto_dist and -ssl_dist_optfile"),
        more: "The others see a timeout. Check `vm.args`, `ERL_FLAGS` and `ERL_AFLAGS`. The doctor \
            does not examine this node further, because it does not use the cookie on a connection \
            without TLS.",
    }
    CertificateTooNew = "certificate-not-yet-valid", Nodes, Fault {
        title: "A certificate is not valid yet",
        means: "nodes that verify it refuse new connections: its start date is in the future, or \
            a clock is behind",
        remedy: connects(
            "compare both clocks (timedatectl), then the dates: openssl x509 -noout -dates -in \
             FILE"
        ),
        more: "The doctor gives a hint if a verifying node's clock differs from its own by over a \
            minute.",
    }
    CertificateExpired = "certificate-expired", Nodes, Fault {
        title: "A certificate has expired",
        means: "nodes that verify it refuse new connections; existing ones continue",
        remedy: connects(
            "renew it and replace the file. New connections use it within two minutes; a restart \
             is not needed"
        ),
        more: "It may be an intermediate certificate. OTP caches the files \
            (`ssl_pem_cache_clean`); `ssl:clear_pem_cache/0` reloads them at once. \
            `-ssl_dist_optfile` itself is read only at startup.",
    }
    CertificateAuthority = "certificate-authority-unknown", Nodes, Fault {
        title: "A certificate's authority is not trusted",
        means: "nodes refuse the certificate, because no authority in their `cacertfile` signed \
            it",
        remedy: restarts(
            "give all nodes the same cacertfile, and certificates from an authority in it. Append \
             intermediate certificates to certfile"
        ),
        more: "To change the authority, add the new one everywhere, replace the certificates, \
            then remove the old one.",
    }
    CertificateHost = "certificate-other-host", Nodes, Fault {
        title: "A certificate is for another host",
        means: "dialling nodes refuse the certificate, because they expect the host in the node's \
            name",
        remedy: connects("issue a certificate with that host in subjectAltName"),
        more: "`DNS:node1` does not match `app@node1.internal`. Write an address both as `DNS:` \
            and as `IP:`. A wildcard needs `customize_hostname_check`. OTP 25 ignores \
            `{server_name_indication, disable}`.",
    }
    CertificateWithoutSan = "certificate-without-san", Nodes, Fault {
        title: "A certificate lacks subjectAltName",
        means: "OTP 29 and security updates of 26 to 28 refuse it, because they ignore the common \
            name (CN)",
        remedy: connects(
            "issue a certificate with subjectAltName, such as DNS:node1, before upgrading other \
             nodes"
        ),
        more: "This is a hint while no node refuses it.",
    }
    CertificateUsage = "certificate-usage", Nodes, Fault {
        title: "A certificate allows only one role",
        means: "its extendedKeyUsage lacks serverAuth or clientAuth, and a node needs both",
        remedy: connects(
            "issue a certificate with extendedKeyUsage=serverAuth,clientAuth, or without this \
             extension"
        ),
        more: "Web server certificates often have only `serverAuth`, so the node cannot dial \
            nodes that verify it.",
    }
    CertificateMissing = "certificate-missing", Nodes, Fault {
        title: "A node has no client certificate",
        means: "other nodes require a certificate, and refuse this node",
        remedy: restarts("add certfile and keyfile to the client options in -ssl_dist_optfile"),
        more: "The `server` options do not apply to `client`.",
    }
    TlsVersions = "no-common-tls-version", Nodes, Fault {
        title: "Nodes share no TLS version",
        means: "the nodes cannot connect, because they allow different versions",
        remedy: restarts(
            "allow both: {versions, ['tlsv1.3', 'tlsv1.2']} in the server and client options"
        ),
        more: "By default, distribution allows only TLS 1.2. OTP 29.1 and recent patches of 27 and \
            28 also allow 1.3.",
    }
    TlsCiphers = "no-common-cipher", Nodes, Fault {
        title: "Nodes share no cipher",
        means: "the TLS handshake fails, because of the ciphers or for a reason that only the \
            node's log shows",
        remedy: restarts("read the node's log, then compare `ciphers` on both nodes"),
        more: "OTP also answers `handshake_failure` to some certificates. beamlink has only \
            AES-GCM and ChaCha20.",
    }
    PortFiltered = "dist-port-dropped", Nodes, Fault {
        title: "A firewall drops the distribution port",
        means: "a firewall drops the packets to the port that EPMD returns",
        remedy: restarts(
            "open the port between the nodes, or set a range (inet_dist_listen_min and _max) and \
             open that"
        ),
        more: "Without a range, the port changes at each start.",
    }
    PortClosed = "dist-port-closed", Nodes, Fault {
        title: "The distribution port is closed",
        means: "nothing listens at the port that was given or that EPMD returned",
        remedy: restarts(
            "check that the node runs, and where it listens (ss -ltnp). If only on 127.0.0.1, \
             change inet_dist_use_interface. For an IPv6 address, it needs -proto_dist inet6_tcp"
        ),
        more: "A node that listens only on 127.0.0.1 still registers with EPMD.",
    }
    CookieMismatch = "cookie-mismatch", Nodes, Fault {
        title: "A node's cookie differs",
        means: "it cannot connect to nodes with our cookie",
        remedy: restarts(
            "give it the other nodes' cookie (RELEASE_COOKIE, --cookie, ~/.erlang.cookie), and \
             look for Node.set_cookie"
        ),
        more: "An application can change its cookie after its start, and a trailing newline can \
            make a cookie differ. Only the accepting node logs the mismatch: \"Invalid challenge \
            reply\". If all nodes refuse us, our own cookie is wrong. If several refuse it and one \
            lone node accepts it, that node is suspected.",
    }
    FlagsRejected = "flags-rejected", Nodes, Fault {
        title: "A required distribution feature is missing",
        means: "its OTP release is too old, or it requires something that others lack",
        remedy: restarts("run OTP 25 or later everywhere"),
        more: "OTP 25 made several flags mandatory (`DFLAG_DIST_MANDATORY_25`).",
    }
    NotAllowed = "not-allowed", Nodes, Fault {
        title: "A node accepts only certain nodes",
        means: "net_kernel:allow/1 was called there",
        remedy: connects("add the peer's name with net_kernel:allow/1 on that node"),
        more: "Once net_kernel:allow/1 has been called, the node refuses all nodes that no call \
            has named.",
    }
    NotErlang = "not-erlang", Nodes, Fault {
        title: "Another program uses a node's port",
        means: "the program at that port does not speak Erlang's distribution protocol",
        remedy: connects("find the program on that host (ss -ltnp)"),
        more: "Usual causes are a proxy, a health check, or a reused port.",
    }
    HandshakeFailed = "handshake-failed", Nodes, Fault {
        title: "A handshake fails",
        means: "the node was reached, but did not connect",
        remedy: connects("read that node's log"),
        more: "The evidence shows the stage and the message.",
    }
    RpcFailed = "rpc-failed", Nodes, Fault {
        title: "A node does not answer calls",
        means: "it is connected, but its schedulers or its code server hang, or the network has \
            stopped delivering",
        remedy: connects("check its run queues and memory from a shell on its host"),
        more: "Calls use `erpc`, which needs only a new process. The doctor connects once more, \
            and compares a small call with a large one. If only the large one fails, it reports \
            that the network drops large packets.",
    }
    NodeUnexamined = "node-unexamined", Nodes, Fault {
        title: "A node did not answer some questions",
        means: "the doctor cannot say that the node is healthy",
        remedy: passive("run the doctor again. If the finding stays, ") + inspect()
            + passive(" shows what keeps the node busy"),
        more: "The finding names what is unknown. No other finding is derived from the missing \
            answers. A node encrypts each cookie or secret that it tells the doctor, and never \
            sends one in the clear. It cannot do that if it lacks OTP's `crypto` or the free atoms \
            to load it, or if its cookie is `nocookie`.",
    }
    DnsUnanswered = "dns-unanswered", Discovery, Fault {
        title: "The name servers do not answer",
        means: "nodes that poll DNS find no new nodes",
        remedy: connects(
            "check the name servers in /etc/resolv.conf, and allow UDP and TCP 53"
        ),
        more: "dns_cluster and libcluster treat an error as an empty answer; libcluster's DNSPoll \
            and Kubernetes.DNS then disconnect their nodes, unless DNSPoll has `prune: false` \
            (libcluster 3.6).",
    }
    DnsEmpty = "dns-no-address", Discovery, Fault {
        title: "The DNS name has no address",
        means: "nodes polling this name find no peers",
        remedy: restarts(
            "correct the name (DNS_CLUSTER_QUERY). On Kubernetes, use a headless service \
             (clusterIP: None) whose selector matches the pods. If it has no ready pod, set \
             publishNotReadyAddresses: true in it"
        ),
        more: "A name with fewer dots than `ndots` is first tried with the search list.",
    }
    DnsNoNode = "dns-no-node", Discovery, Fault {
        title: "An address in DNS has no node",
        means: "the record is outdated, the node has not started, or its EPMD is unreachable. The \
            others dial it every 5 s",
        remedy: restarts(
            "remove the record if no node is meant to run there. If one is, check that it runs, \
             has RELEASE_DISTRIBUTION=name and open ports, and for IPv6 -proto_dist inet6_tcp; \
             `beamlink doctor` on that host tells which"
        ),
        more: "Remote shells and guests do not count.",
    }
    DnsBasename = "dns-basename-differs", Discovery, Fault {
        title: "A node in DNS has another basename",
        means: "nodes that poll DNS dial one basename, usually their own, so they never find this \
            node",
        remedy: restarts(
            "give all nodes the same name before the @ (RELEASE_NODE), or set the strategy's \
             basename"
        ),
        more: "dns_cluster takes `{basename, name}`, libcluster `node_basename` or \
            `application_name`. On Fly.io, a name with the image number changes at each \
            deployment, so old and new nodes form two clusters.",
    }
    DnsHostForm = "dns-host-differs", Discovery, Fault {
        title: "A node is not named by its address",
        means: "nodes that poll DNS dial name@address, and give up if the node has another name",
        remedy: restarts(
            "start it as NAME@ADDRESS, in rel/env.sh.eex: export RELEASE_DISTRIBUTION=name \
             RELEASE_NODE=NAME@ADDRESS. All nodes need long names. Stored data can depend on the \
             old name"
        ),
        more: "`app@10.0.0.7` and `app@web-1` are different nodes. SRV records and `:hostname` \
            mode find nodes with host names.",
    }
    DnsFamilies = "dns-ipv4-and-ipv6", Discovery, Fault {
        title: "Nodes in DNS mix IPv4 and IPv6",
        means: "a node without -proto_dist inet6_tcp cannot connect to an IPv6 address",
        remedy: restarts(
            "start all nodes with the same -proto_dist and the same kind of address in their \
             names"
        ),
        more: "On Fly.io and Railway, all nodes need `-proto_dist inet6_tcp` (ERL_AFLAGS).",
    }
    DnsGuest = "guest-behind-dns-name", Discovery, Hint {
        title: "The DNS name lists a guest",
        means: "every node dials this address every 5 s, and libcluster logs \"unable to \
            connect\"",
        remedy: connects("give the guest labels that the service's selector does not match"),
        more: "Nothing breaks, but logs fill up.",
    }
    MulticastJoin = "multicast-join", Host, Fault {
        title: "The multicast group cannot be joined",
        means: "this host receives nothing from it",
        remedy: restarts("add a route (ip route add 224.0.0.0/4 dev IF), or use broadcast"),
        more: "Joining needs no CAP_NET_ADMIN. Linux lets a socket join on 20 interfaces \
            (net.ipv4.igmp_max_memberships). Only the interface that heartbeats use is reported.",
    }
    NoBroadcast = "no-broadcast", Whole, Fault {
        title: "An interface cannot broadcast",
        means: "gossip uses broadcast, so this node's heartbeats reach nobody",
        remedy: restarts(
            "use multicast or another interface, or give the interface a broadcast address (ip \
             addr add ... brd +)"
        ),
        more: "Tunnels (WireGuard, tun) and loopback cannot broadcast; `ip link` shows BROADCAST \
            for interfaces that can. libcluster ignores the error.",
    }
    GossipPortTaken = "gossip-port-taken", Host, Fault {
        title: "Another program holds the gossip port",
        means: "nodes on this host cannot receive heartbeats, and fail to start if they try",
        remedy: restarts("stop that program, or use another gossip port on all nodes"),
        more: "Programs can share the port if all set SO_REUSEADDR, as libcluster does.",
    }
    GossipNoRoute = "gossip-no-route", Host, Fault {
        title: "No route to the gossip address",
        means: "the kernel refuses each heartbeat, and libcluster does not report it",
        remedy: restarts(
            "add a route (ip route add 224.0.0.0/4 dev IF, or a default route), or select the \
             interface (if_addr for broadcast, multicast_if for a group)"
        ),
        more: "A container on an internal network has no default route.",
    }
    OwnEchoLost = "own-echo-lost", Host, Fault {
        title: "This host misses its own heartbeats",
        means: "a firewall on this host drops UDP",
        remedy: connects(
            "allow the gossip port (UDP 45892) on this host: iptables -L -n -v, nft list ruleset"
        ),
        more: "The doctor tests this with an empty datagram, which nodes ignore. Sent to a group, \
            it does not leave the host.",
    }
    NoSuchInterface = "no-such-interface", Host, Fault {
        title: "A configured interface does not exist",
        means: "no interface has the address in if_addr (EX_ESDB_CLUSTER_INTERFACE) or \
            multicast_if, so gossip does not start or sends nothing",
        remedy: restarts(
            "correct the address, or wait for the interface; 0.0.0.0 means all interfaces"
        ),
        more: "A recreated container gets another address.",
    }
    DeafIfAddr = "deaf-if-addr", Host, Fault {
        title: "if_addr blocks incoming heartbeats",
        means: "on Linux, a socket bound to one address receives neither multicast nor broadcast: \
            this node sends heartbeats, but receives none",
        remedy: restarts(
            "set if_addr (EX_ESDB_CLUSTER_INTERFACE) to 0.0.0.0, and select the interface with \
             multicast_if"
        ),
        more: "beamlink uses a second socket, and is not affected.",
    }
    GroupNotJoined = "group-not-joined", Host, Fault {
        title: "broadcast_only with a multicast group",
        means: "the node does not join the group, so it misses other hosts' heartbeats",
        remedy: restarts("set broadcast_only to false, or the address to a broadcast address"),
        more: "A broadcast address works with or without broadcast_only.",
    }
    AddressIsUnicast = "gossip-address-unicast", Host, Fault {
        title: "The gossip address is unicast",
        means: "at most one host receives heartbeats",
        remedy: restarts(
            "set EX_ESDB_GOSSIP_MULTICAST_ADDR to a group (239.255.0.1), 255.255.255.255, or the \
             last address of this host's network"
        ),
        more: "172.20.255.255 is the broadcast address of 172.20.0.0/16.",
    }
    OwnNameElsewhere = "own-name-elsewhere", Host, Fault {
        title: "This node's name resolves to another host",
        means: "the host in the configured name does not resolve, or resolves to another machine",
        remedy: restarts("correct /etc/hosts, DNS, or the name (RELEASE_NODE, BEAMLINK_NAME)"),
        more: "Nodes on the same host dial that name, too.",
    }
    EpmdAlien = "epmd-alien", Host, Fault {
        title: "Another program uses EPMD's port",
        means: "nodes on this host cannot register, so peers cannot find them",
        remedy: restarts("stop that program, or set ERL_EPMD_PORT on all hosts"),
        more: "It may be a proxy or a published container port.",
    }
    CrashingHeartbeats = "crashing-heartbeats", Discovery, Fault {
        title: "Heartbeats that crash libcluster",
        means: "datagrams begin like heartbeats but contain no Erlang term. Before libcluster \
            3.5.1, each crashes the Gossip strategy of every node that reads it, and the fourth \
            crash within 5 s stops its supervisor",
        remedy: connects("stop the sender; it is not a libcluster node"),
        more: "Those versions call `binary_to_term/1` on the bytes after `heartbeat::`, which \
            fails on JSON or a truncated term. Encrypted ones affect the nodes with that secret. \
            The crashes can stop the whole application.",
    }
    KubernetesForbidden = "kubernetes-forbidden", Discovery, Fault {
        title: "The service account lacks a permission",
        means: "nodes querying the Kubernetes API find no peers",
        remedy: connects(
            "save the role and the binding below as files, and apply each: kubectl apply -f FILE"
        ),
        more: "libcluster needs the permission `list` for `endpoints`. beamlink needs it for \
            these or for `endpointslices`. In the mode `pods`, both need it for `pods`. After a \
            403, libcluster disconnects its nodes. The mode `:endpoint_slices` of libcluster 3.6 \
            is an exception: it needs the permission only for `endpointslices`, and its nodes stay \
            connected after a 403.",
    }
    KubernetesUnanswered = "kubernetes-unanswered", Discovery, Fault {
        title: "The Kubernetes API does not answer",
        means: "nodes that query it do not notice new nodes",
        remedy: connects(
            "check the pod's service account and network policies. Outside a pod, use --peer"
        ),
        more: "The server is at KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT. Token and \
            certificate are in `/var/run/secrets/kubernetes.io/serviceaccount`, unless \
            `automountServiceAccountToken` is false.",
    }
    KubernetesNoMatch = "kubernetes-no-match", Discovery, Fault {
        title: "The selector matches nothing",
        means: "nodes using this selector find no peers",
        remedy: restarts(
            "label the nodes' service (kubectl label service NAME KEY=VALUE), or correct the \
             selector or namespace"
        ),
        more: "The selector matches service labels. Pod labels count only in `pods` mode \
            (libcluster's `kubernetes_ip_lookup_mode: :pods`).",
    }
    KubernetesNotReady = "kubernetes-not-ready", Discovery, Fault {
        title: "Pods are not ready",
        means: "other nodes do not look for them, so a pod whose readiness needs peers never \
            becomes ready",
        remedy: connects(
            "set publishNotReadyAddresses: true in the headless service, or find the reason: \
             kubectl describe pod NAME"
        ),
        more: "By default, Kubernetes lists a pod once its readiness probe succeeds.",
    }
    KubernetesOtherName = "kubernetes-other-name", Discovery, Fault {
        title: "A pod lacks the expected node",
        means: "other nodes keep dialling a name that does not exist there",
        remedy: restarts(
            "correct the strategy's basename or mode, or the node's name (RELEASE_NODE). All \
             nodes need RELEASE_DISTRIBUTION=name. Stored data can depend on the old name"
        ),
        more: "All nodes need the same basename, and a host that fits the mode: `ip`, `dns` or \
            `hostname`. A guest in the application's service makes all nodes log \"unable to \
            connect\".",
    }
    NotAlive = "not-distributed", Discovery, Fault {
        title: "A node gossips without a name",
        means: "it announces nonode@nohost, to which nobody can connect",
        remedy: restarts(
            "start it with a name (RELEASE_NODE and RELEASE_DISTRIBUTION, --sname, --name)"
        ),
        more: "libcluster starts even if the node is not distributed.",
    }
    GossipStrategyDiffers = "gossip-strategy-differs", Discovery, Fault {
        title: "Nodes mix Gossip and AuthenticatedGossip",
        means: "the two strategies silently ignore each other's heartbeats",
        remedy: restarts(
            "give all nodes the same topology with Cluster.Strategy.AuthenticatedGossip \
             (libcluster 3.6.1) for their next start"
        ) + by_hand(),
        more: "ExESDB's gateway always uses Gossip, so its peers need that. This is a hint while \
            the nodes are connected.",
    }
    GossipClockDiffers = "gossip-clock-differs", Discovery, Fault {
        title: "A node's clock differs",
        means: "AuthenticatedGossip ignores heartbeats whose time is off by more than \
            max_clock_skew",
        remedy: connects(
            "correct the clock of its host, or enable NTP on all hosts (timedatectl)"
        ),
        more: "The default is 30 s. This is a hint while the nodes are connected.",
    }
    PlainHeartbeats = "plain-heartbeats", Discovery, Fault {
        title: "A node gossips without a secret",
        means: "it and the others, which have a secret, silently ignore each other's heartbeats",
        remedy: restarts(
            "give it the other nodes' secret (EX_ESDB_CLUSTER_SECRET, `secret:` in its topology) \
             for its next start"
        ) + by_hand(),
        more: "Usually the variable is empty or missing in one service of a compose file.",
    }
    SecretDiffers = "secret-differs", Discovery, Fault {
        title: "A node's gossip secret differs",
        means: "it and the others silently ignore each other's heartbeats",
        remedy: restarts(
            "give it the other nodes' secret (EX_ESDB_CLUSTER_SECRET, `secret:` in its topology) \
             for its next start"
        ) + by_hand(),
        more: "The doctor compares fingerprints (four bytes of the SHA-256), never secrets.",
    }
    AddressDiffers = "gossip-address-differs", Discovery, Fault {
        title: "A node's gossip address differs",
        means: "the others do not listen there",
        remedy: restarts(
            "give it the other nodes' multicast_addr (EX_ESDB_GOSSIP_MULTICAST_ADDR) and \
             broadcast_only for its next start"
        ) + by_hand(),
        more: "The defaults differ: 233.252.1.32 since libcluster 3.3, 230.1.1.251 before, \
            239.255.0.1 in ExESDB.",
    }
    PortDiffers = "gossip-port-differs", Discovery, Fault {
        title: "A node's gossip port differs",
        means: "the others do not listen there",
        remedy: restarts(
            "give it the other nodes' port (EX_ESDB_CLUSTER_PORT, GOSSIP_PORT; 45892 by default) \
             for its next start"
        ) + by_hand(),
        more: "libcluster sends to the port on which it listens.",
    }
    ReckonSecretInClear = "reckon-secret-in-clear", Discovery, Fault {
        title: "A ReckonDB node exposes the secret",
        means: "anybody on the network can read the secret, and reckon-db 5.1 or later ignores \
            this node",
        remedy: restarts(
            "update it to reckon-db 5.1 or later. Then give all nodes a new secret of 32 \
             characters (RECKON_DB_CLUSTER_SECRET)"
        ),
        more: "Up to 5.0, the gossip contains the secret itself instead of a signature.",
    }
    ReckonSecretDiffers = "reckon-secret-differs", Discovery, Fault {
        title: "A ReckonDB node's secret differs",
        means: "nodes with different secrets silently ignore each other",
        remedy: restarts(
            "unless it belongs to another cluster, give all nodes and this host the same \
             RECKON_DB_CLUSTER_SECRET, and restart those that changed"
        ),
        more: "A node without a secret neither sends nor listens, and logs \"Discovery \
            disabled\".",
    }
    ReckonClockDiffers = "reckon-clock-differs", Discovery, Fault {
        title: "ReckonDB nodes' clocks differ",
        means: "a node silently ignores gossip whose time is more than 60 s from its own",
        remedy: connects("correct that host's clock, or enable NTP (timedatectl)"),
        more: "ReckonDB checks the time so that recorded gossip cannot be sent again. Existing \
            connections are not affected.",
    }
    GossipBlocked = "gossip-blocked", Discovery, Fault {
        title: "Heartbeats do not get through",
        means: "the settings agree, but something drops UDP to or from this host",
        remedy: restarts(
            "allow UDP 45892 (iptables, nft, security groups). If it is allowed, the network \
             drops multicast: set broadcast_only: true and multicast_addr: \"255.255.255.255\" on \
             all nodes. Clouds drop broadcast, too: use DNSPoll or Epmd there"
        ),
        more: "A host with several interfaces may need `multicast_if`. Broadcast and multicast \
            stay within a subnet. Switches with IGMP snooping but no querier forget groups after \
            minutes. The doctor compares datagram counts, so it overlooks a node that misses only \
            one other; run `beamlink gossip listen` on that host. While only a few heartbeats are \
            missing, the doctor listens for up to 12 s.",
    }
    GossipOutOfReach = "gossip-out-of-reach", Discovery, Hint {
        title: "Heartbeats cannot be observed from this host",
        means: "heartbeats pass neither routers nor tunnels, so their delivery was not examined",
        remedy: connects(
            "to examine it, run the doctor in the network of the nodes. To join from here, name a \
             node: beamlink join NODE"
        ),
        more: "This is normal over a VPN or a forwarded port. The gossip settings of the nodes are \
            still compared.",
    }
    NotGossiping = "not-gossiping", Whole, Fault {
        title: "A node does not gossip",
        means: "unlike the others it does not run libcluster's Gossip, so it neither finds nodes \
            nor reconnects",
        remedy: restarts(
            "start libcluster on it with the other nodes' topology, or check its log for why the \
             strategy stopped"
        ),
        more: "If its heartbeats are lost, that is `gossip-blocked`. A connected node without a \
            store, such as a shell, is not reported.",
    }
    TicktimeDiffers = "net-ticktime-differs", Whole, Fault {
        title: "net_ticktime differs",
        means: "the node with the smaller value drops healthy peers",
        remedy: restarts(
            "give it the other nodes' net_ticktime: call :net_kernel.set_net_ticktime(N) on it \
             now, and set -kernel net_ticktime N for its next start"
        ),
        more: "The default is 60 s.",
    }
    StrategyNeverRetries = "strategy-never-retries", Whole, Fault {
        title: "A strategy never tries again",
        means: "nodes that lose their connection stay apart until one of them restarts",
        remedy: restarts("add timeout: 5_000 to the topology's config"),
        more: "This is the default of libcluster's Epmd and ErlangHosts. It is a hint while the \
            nodes are connected, or if another finding says why they are not.",
    }
    NodeAlone = "node-alone", Whole, Fault {
        title: "A node wants peers, and has none",
        means: "no other node runs, or their heartbeats do not reach it",
        remedy: restarts(
            "if another node runs, name both: beamlink doctor NODE NODE. If the network drops \
             multicast, as many do, set broadcast_only: true and multicast_addr: \
             \"255.255.255.255\" on all nodes. Clouds drop broadcast, too: use DNSPoll or Epmd \
             there. If no other node runs, start another"
        ),
        more: "An ExESDB node that is alone in its store deletes its events when it meets another \
            node, so save them first: see docs/BACKUP.md. A node without a strategy is no fault, \
            and neither is a `single` node of ExESDB. ExESDB's gateways count as alone while no \
            node has a store.",
    }
    Partitioned = "partitioned", Whole, Fault {
        title: "The cluster is partitioned",
        means: "each part believes that it is the whole cluster",
        remedy: connects(
            "if no other finding names a cause, connect one node of each part (Node.connect/1)"
        ),
        more: "Nodes list each other for a minute after the network has failed, so the doctor lets \
            each node ping those that it lists. Nodes whose hosts are silent count as a part if \
            they answer none of the others; they may also be down. The finding says on which side \
            each store has a quorum, and lists the partition's consequences as evidence. Nodes of \
            each part resolve the others and try their ports and TLS, without connecting.",
    }
    OverlappingPartition = "overlapping-partition", Whole, Fault {
        title: "An overlapping partition",
        means: "some nodes see only some of the others. With prevent_overlapping_partitions (the \
            default), `global` disconnects nodes until the parts are separate",
        remedy: connects(
            "if no other finding names a cause, connect the pairs (Node.connect/1)"
        ),
        more: "Two nodes cannot reach each other, while a third reaches both. `global` logs a \
            warning on each node.",
    }
    MissingEdge = "missing-edge", Whole, Fault {
        title: "Two healthy nodes are not connected",
        means: "calls and messages between these two fail",
        remedy: connects(
            "connect them (`Node.connect/1` on one of them), and check that gossip reaches both"
        ),
        more: "Causes: a firewall between them, a name that only one resolves, or \
            `Node.disconnect/1`. With `-connect_all false`, two nodes need a connection only if a \
            strategy wants it.",
    }
    ConnectionLost = "connection-lost", Whole, Fault {
        title: "Nodes lose their connections",
        means: "calls between these nodes failed, and their links and monitors fired",
        remedy: passive(
            "nothing, if a node was stopped on purpose. Otherwise read the nodes' logs, and run \
             `beamlink doctor --watch` to see whether it repeats"
        ),
        more: "`disconnect` means that the node itself ended the connection: `global` does so in \
            an overlapping partition, and libcluster if a node leaves the list. \
            `net_tick_timeout` means that the peer was silent, and `connection_closed` that the \
            peer ended it. The doctor watches while it listens for heartbeats, so not through \
            `--via`.",
    }
    MnesiaSplit = "mnesia-split", Whole, Fault {
        title: "Mnesia is split",
        means: "each side keeps its own changes, even after the nodes reconnect",
        remedy: connects(
            "decide which side keeps its changes. Stop Mnesia on all other nodes. Only then start \
             it on all of those nodes, without waiting for each (RabbitMQ: `rabbitmqctl stop_app` \
             and `start_app`; ejabberd: stop and start the nodes). A table that only those nodes \
             hold in memory is lost"
        ),
        more: "Connect the nodes first. The doctor compares Mnesia's `db_nodes` and \
            `running_db_nodes`. Mnesia never merges tables: a restarted node copies those of any \
            running side. RabbitMQ restarts a side by itself if `cluster_partition_handling` is \
            `pause_minority` or `autoheal`; the default is `ignore`.",
    }
    MnesiaStopped = "mnesia-stopped", Whole, Fault {
        title: "Mnesia is stopped on a member",
        means: "that member misses changes, and its queues or sessions are unreachable",
        remedy: connects(
            "start it (RabbitMQ: `rabbitmqctl start_app`), or remove a member that is permanently \
             gone (`rabbitmqctl forget_cluster_node`, `ejabberdctl leave_cluster`)"
        ),
        more: "The members are `mnesia:system_info(db_nodes)`.",
    }
    SwarmSilent = "swarm-silent", ExEsdb, Fault {
        title: "Swarm's tracker does not answer",
        means: "nothing can be registered with Swarm there. Usually the tracker waits for a peer",
        remedy: connects(
            "look for a peer that does not answer, also in Node.list(:hidden). Let it continue, \
             or disconnect it from this node (Node.disconnect/1)"
        ),
        more: "Swarm 3.4 asks each new node for its applications without a timeout, so one silent \
            node stops all trackers. They also continue once `net_ticktime` has dropped that node.",
    }
    SwarmStuck = "swarm-stuck", ExEsdb, Fault {
        title: "Swarm registers no processes",
        means: "Swarm's trackers wait for each other, and register no gateway worker or stream \
            writer",
        remedy: joins(
            "run the commands that the doctor prints, which let a tracker stop waiting. Then run \
             the doctor again, because another one may still wait"
        ),
        more: "This happens when ExESDB nodes start together, so start them one by one. \
            `sys:get_state('Elixir.Swarm.Tracker')` begins with `syncing` or `awaiting_sync_ack`, \
            and `sync_node` is the awaited node. The same code is used if Swarm has forgotten a \
            running gateway worker, as it often does after a partition; the command then registers \
            it again. Nothing is reported in a node's first 30 s.",
    }
    SplitBrain = "split-brain", ExEsdb, Fault {
        title: "A store is split",
        means: "each side accepts its own writes. A node deletes its replica when it stops, and a \
            node that is alone on its side also does so when any visible node arrives",
        remedy: stop_writes() + connects(
            ". Start no node. In a directory for this cluster alone, run the commands that the \
             doctor prints in their order, until one fails. Then run the doctor again there, and \
             follow it. Keep the files: until the import, they are the only copy of the deleted \
             replicas"
        ),
        more: "Nodes that name each other as members are one side. The largest side with a leader \
            stays, and of equal ones a side with events. If the sides are not connected, repair \
            the network after the exports. If two sides have different events in one stream, the \
            import keeps both: see docs/BACKUP.md. The same code reports a rescue that has not \
            finished. For a store that is not ExESDB's, use its application's tools instead.",
    }
    DiskFull = "disk-full", ExEsdb, Fault {
        title: "The disk of a store is full",
        means: "appends wait or fail, the store soon stops on this node, and its replica can lose \
            events without notice",
        remedy: joins(
            "make room there, but delete no file of the store, and stop no node. Then run the \
             command `replace` that the doctor prints or, if there is none, run the doctor again \
             and export the store as soon as it runs"
        ),
        more: "`replace` copies the store from another member. That is possible only if a majority \
            of the members runs without this one, and has room. Replicas grow alike, so look at \
            the other disks, too. The doctor can examine the disk only on nodes of OTP 26 or \
            later.",
    }
    NoQuorum = "no-quorum", ExEsdb, Fault {
        title: "No majority of a store's members can be reached",
        means: "appends through these nodes wait. Members that do not answer may be down, or may \
            run behind a partition",
        remedy: joins(
            "stop no node, but bring the members back: start those that are down, 3 s apart, \
             repair the way to those that run, and run the doctor's command where the store has \
             stopped. Then wait until "
        ) + wait(),
        more: "A node that stops deletes its replica. An append that timed out may be stored once \
            the majority is back. Do not pause longer between the starts: see docs/EXESDB.md, \
            section 6. For a store that is not ExESDB's, use its application's tools instead.",
    }
    StoreErased = "store-erased", ExEsdb, Fault {
        title: "A store has lost its events",
        means: "the store was erased, and applications now write to new, empty streams",
        remedy: restore(
            "beamlink events restore DIR".to_owned(),
            "beamlink events compare DIR".to_owned(),
            None,
        ),
        more: "Only a running `join` with `--backup` or `--http` notices this, and the doctor asks \
            it. Add `--alone` if the store has only one member. The finding can end before the \
            restore has. To do without the events, move the backup's marked files away \
            (docs/BACKUP.md), and restart `join`.",
    }
    StreamGap = "stream-gap", ExEsdb, Fault {
        title: "A stream lacks some of its earlier events",
        means: "ExESDB acknowledges appends to that stream, but overwrites them with the next ones",
        remedy: passive(
            "stop all writes to these streams, but stop no node or application that contains \
             ExESDB. Then follow \"A stream with a gap\" in docs/BACKUP.md"
        ),
        more: "A write just after an erasure can leave such a gap. Only `beamlink doctor` looks \
            for it, because that lists the versions of all streams.",
    }
    MemberDown = "member-down", ExEsdb, Fault {
        title: "A store member does not answer",
        means: "the store can lose fewer members before writes stop",
        remedy: joins("start the node if it is down, and stop no node until ") + wait()
            + connects(
            ". Only if it is gone for good, remove it with the command that the doctor prints"
        ).role(Role::Removal),
        more: "A node counts as a member until it is removed, and may still be named as the \
            leader. The page also reports this if a store had several members, and all but one \
            have left it. For a store that is not ExESDB's, use its application's tools instead.",
    }
    MemberStalled = "member-stalled", ExEsdb, Fault {
        title: "A store member does not write its log",
        means: "it does not count towards a quorum, and appends wait if the others are no majority",
        remedy: connects(
            "stop no node, and repair the disk of that node's data directory. The member then \
             catches up by itself"
        ),
        more: "`ra:key_metrics/1` shows entries that have waited for 5 s. A stall shows only after \
            a write.",
    }
    WorkerHangs = "worker-hangs", ExEsdb, Fault {
        title: "A gateway worker hangs",
        means: "requests of Elixir's clients that reach this worker time out",
        remedy: passive(
            "stop no node, and run the commands that the doctor prints. Each checks again for \
             5 s, and then kills the process that waits"
        ),
        more: "A leader that is replaced during a pause never answers the appends that were on \
            their way. After the repair they fail, but may be stored in part.",
    }
    StoreStopped = "store-stopped", ExEsdb, Fault {
        title: "A store is stopped on a node",
        means: "the node is up, but counts as a member that is down",
        remedy: joins(
            "remove the cause that the node's log names, start the store with the command that \
             the doctor prints, and run the doctor again. If its disk was full, or the store \
             stops again, run the command `replace` instead. A store with two members gets no \
             `replace`: see \"With two members\" in section 6 of docs/EXESDB.md"
        ),
        more: "A node that had left the store must still join it, and a full disk can damage a \
            replica. If the node still has a gateway worker, this is a fault even after it has \
            left the store, because the worker tells clients that streams are empty. In a node's \
            first 30 s, this is `store-starting`. For a store that is not ExESDB's, use its \
            application's tools instead.",
    }
    MembersDiffer = "members-differ", ExEsdb, Fault {
        title: "Nodes disagree about a store's members",
        means: "a node is outside the store, or does not know all members",
        remedy: connects(
            "run the doctor again, because a change of the members takes a moment. If the finding \
             stays, read the node's log for the reason why it does not follow the leader"
        ),
        more: "The doctor compares what `ra:members/2` says on each node. For a node that is \
            outside the store, it prints the commands that save its events and let it join. \
            For a store that is not ExESDB's, use its application's tools instead.",
    }
    NoLeader = "no-leader", ExEsdb, Fault {
        title: "A store has no leader",
        means: "nothing can be written until an election has finished",
        remedy: passive(
            "run the doctor again, because an election takes some seconds. If the finding stays, \
             stop no node, fix the other findings, and read what ra has logged"
        ),
        more: "A majority of the members is up, but `ra_leaderboard:lookup_leader/1` names no \
            leader that a majority follows.",
    }
    VersionUnsupported = "exesdb-version-unsupported", ExEsdb, Hint {
        title: "The version of ExESDB is not supported",
        means: "beamlink can join this cluster and check its network, but can say nothing about \
            its stores, and cannot read or export them",
        remedy: passive("use ExESDB's own tools for the stores. beamlink supports ExESDB 0.11"),
        more: "See docs/EXESDB.md for the versions.",
    }
    StoreUnexamined = "store-unexamined", ExEsdb, Fault {
        title: "A node did not answer a question about its store",
        means: "the doctor cannot say that the store is healthy",
        remedy: passive("run the doctor again. If the finding stays, ") + inspect()
            + passive(" shows what keeps the node busy"),
        more: "The doctor waits 2 to 4 s for each answer, and the page 1 to 4 s.",
    }
    StoreStarting = "store-starting", ExEsdb, Hint {
        title: "A node is still joining its store",
        means: "the store is one replica short, or soon will be, and stopping a node now loses \
            another",
        remedy: passive("stop no other node until ") + wait(),
        more: "ExESDB joins after EX_ESDB_TIMEOUT (10 s), even if it kept its replica through a \
            crash, and then copies the store, which takes longer the larger it is. A node that has \
            not joined the others after 30 s, or has events of its own, is a fault. A copy has no \
            time limit: if it does not end, read what ra has logged on that node.",
    }
    ClusterMonitorCrashes = "cluster-monitor-crashes", ExEsdb, Hint {
        title: "Nodes that come and go can erase ExESDB's store",
        means: "a node deletes its replica if four nodes or guests join or leave within 6 s, \
            unless a guest has protected it since its start",
        remedy: restarts(
            "set `ELIXIR_ERL_OPTIONS=\"-phoenix_pubsub name ex_esdb_system\"` in the environment \
             of every ExESDB node and gateway. The command that the doctor prints has the same \
             effect on the running nodes, until they start again"
        ),
        more: "This is a fault if more than one guest is visible, because their departure alone \
            can erase an unprotected replica. See docs/SAFETY.md.",
    }
    CertificateUnverifiable = "certificate-unverifiable", Nodes, Hint {
        title: "beamlink cannot verify a certificate",
        means: "the doctor could not examine the node, although other nodes may accept the \
            certificate",
        remedy: connects(
            "compare the fingerprint, and repeat the command with the --tls-pin shown"
        ),
        more: "See docs/TLS.md.",
    }
    CertificateExpires = "certificate-expires-soon", Nodes, Hint {
        title: "A certificate expires within 30 days",
        means: "nodes that verify it will then refuse new connections",
        remedy: connects(
            "renew it and replace the file. New connections use it within two minutes; a restart \
             is not needed"
        ),
        more: "Each node reads its own certificates for this check, but no private keys.",
    }
    TlsOptionsDiffer = "tls-options-differ", Whole, Hint {
        title: "Only some nodes verify certificates",
        means: "a node with verify_none accepts anybody with the cookie, and hides certificates \
            that others refuse",
        remedy: restarts("give all nodes the same options (-ssl_dist_optfile)"),
        more: "Whether two nodes connect may depend on which one dials.",
    }
    TlsOld = "old-tls-version", Whole, Hint {
        title: "Nodes allow TLS 1.2 only",
        means: "a busy connection to beamlink is replaced from time to time to renew its keys",
        remedy: restarts(
            "allow TLS 1.3, too: {versions, ['tlsv1.3', 'tlsv1.2']} in the server and client \
             options"
        ),
        more: "Connections between BEAMs are not affected. See docs/PROTOCOL.md, 2.6.",
    }
    StrategyUnexamined = "strategy-unexamined", Whole, Hint {
        title: "A strategy was not examined",
        means: "the doctor does not know which nodes it should find",
        remedy: connects(
            "name the nodes that belong to the cluster: beamlink doctor NODE NODE"
        ),
        more: "The doctor knows dns_cluster, and libcluster's Epmd, LocalEpmd, ErlangHosts, \
            DNSPoll, both gossip strategies and the three for Kubernetes. It does not call a \
            `resolver` or a `connect` function of the application, and repeats no look-up with \
            `:endpoint_slices` or `kubernetes_trusted_peer_cert_file`.",
    }
    KernelDiffers = "kernel-settings-differ", Whole, Hint {
        title: "Kernel settings differ",
        means: "prevent_overlapping_partitions and connect_all should be the same on all nodes",
        remedy: restarts("give all nodes the same value for their next start"),
        more: "If only some nodes have `prevent_overlapping_partitions`, `global` disconnects \
            nodes that others keep. With `connect_all false`, a node connects only to nodes that \
            it names.",
    }
    NearLimit = "near-limit", Nodes, Hint {
        title: "A node is near a limit",
        means: "a BEAM fails at its limit of atoms, processes or ports. Without free atoms, the \
            VM stops",
        remedy: restarts("find out what creates them; raise the limit with +t, +P or +Q"),
        more: "Atoms are never freed, and each random node name leaves one on every node that \
            sees it.",
    }
    TooManyNodes = "too-many-nodes", Nodes, Fault {
        title: "The cluster has more nodes than the doctor visits",
        means: "the doctor cannot say that the other nodes are healthy",
        remedy: connects("examine the others with ") + inspect(),
        more: "The doctor visits at most 256 nodes.",
    }
    SortsFirst = "guest-sorts-first", Whole, Fault {
        title: "A guest's name sorts first",
        means: "early versions of ExESDB make the lowest name their coordinator, which a node \
            without a store cannot be",
        remedy: connects("give the guest a name that sorts last, such as zz_maint_NAME"),
        more: "ExESDB 0.11 does not, so the doctor reports this only for other versions. Swarm \
            ignores nodes whose names match `.+_maint_.+`.",
    }
    GuestCounted = "guest-counted", Whole, Fault {
        title: "A library gives work to a guest",
        means: "the guest does not run the application, so that work is lost",
        remedy: connects(
            "join as a hidden node (--hidden), or with a name that the library ignores (--name)"
        ),
        more: "The finding is a hint if a default guest hides, and a fault if it stays away from a \
            ring. Give the doctor such a guest's name. See docs/SAFETY.md.",
    }
    HiddenMember = "hidden-member", Whole, Hint {
        title: "A hidden node works as a member",
        means: "it is not in Node.list/0, so `global`, `pg`, Phoenix.PubSub, Horde and similar \
            libraries ignore it",
        remedy: restarts("start it without -hidden, unless it is only meant to be called"),
        more: "A hidden node is not connected to further nodes automatically. Remote shells, \
            commands and hidden beamlink nodes are not reported.",
    }
    JoinHearsNobody = "join-hears-nobody", Discovery, Hint {
        title: "`join` would not find the cluster",
        means: "the doctor tries all usual addresses and the secrets of visited nodes, but \
            `beamlink join` uses only the configured ones",
        remedy: connects(
            "give `beamlink join` the cluster's gossip address and secret, or a node's name \
             (--peer)"
        ),
        more: "Nothing is wrong with the members.",
    }
    OtherCluster = "other-cluster", Discovery, Hint {
        title: "Another cluster or application is nearby",
        means: "these nodes are taken for strangers, and were not compared with the members",
        remedy: passive(
            "nothing, unless they belong to this cluster: then `beamlink doctor NODE "
        ) + node() + passive("`, with a member and one of them, reports what it lacks"),
        more: "A stranger is in no member's list or configuration, and has never been seen \
            connected. It has another cookie and another gossip secret, or it has another basename \
            and either another cookie or no strategy. Different gossip ports (`port:`, \
            EX_ESDB_CLUSTER_PORT) keep clusters apart.",
    }
    NotGossip = "not-gossip", Discovery, Hint {
        title: "Another program sends to the gossip port",
        means: "libcluster and beamlink ignore its datagrams",
        remedy: connects("find the sender by its address, and give it another port"),
        more: "Truncated heartbeats come from tunnels with a small MTU or from a broken relay.",
    }
    EarClosed = "cannot-listen", Discovery, Hint {
        title: "The doctor cannot listen on an address",
        means: "heartbeats sent there are missing from the report",
        remedy: connects("find the program that holds the port: ss -lunp"),
        more: "The doctor can share the port with libcluster nodes.",
    }
    ClockWrong = "clock-wrong", Host, Hint {
        title: "This host's clock is wrong",
        means: "timestamps in logs and events are wrong, and certificates appear invalid",
        remedy: connects("set it, or enable NTP (timedatectl)"),
        more: "Distribution itself uses monotonic time.",
    }
    LoopbackName = "loopback-name", Host, Hint {
        title: "Other hosts cannot use the node's name",
        means: "the node can be reached only from this host",
        remedy: restarts("use a host name that the others resolve to this host"),
        more: "`name@localhost` and `name@127.0.0.1` suit only clusters on one machine.",
    }
    WeakSecret = "weak-secret", Host, Hint {
        title: "The gossip secret is weak",
        means: "anyone who guesses it can make nodes dial any address, and fill their atom tables",
        remedy: restarts("use 32 random characters: openssl rand -base64 24"),
        more: "Anybody who receives a heartbeat can try secrets offline.",
    }
    WeakCookie = "weak-cookie", Host, Hint {
        title: "The cookie is weak",
        means: "anyone who guesses it can run any code on all nodes",
        remedy: restarts("use a long random cookie, as `mix release` generates"),
        more: "Anybody who records a handshake (MD5) can try cookies offline.",
    }
    SecretFileMode = "secret-file-mode", Host, Hint {
        title: "Other users can read a secret",
        means: "every user of this host can read the file",
        remedy: connects("chmod 400 the file"),
        more: "Mode 0444 is fine for Docker and Kubernetes secrets, which only the container \
            sees.",
    }
}

impl Code {
    /// Returns the code's name, as accepted by `beamlink explain`.
    pub fn name(self) -> &'static str {
        self.entry().name
    }

    /// Returns the code with that name.
    ///
    /// ```
    /// use beamlink::doctor::Code;
    /// assert_eq!(Code::named("cookie-mismatch"), Some(Code::CookieMismatch));
    /// ```
    pub fn named(name: &str) -> Option<Code> {
        Code::ALL.iter().copied().find(|code| code.name() == name)
    }

    /// Returns the section that checks for this problem.
    pub fn section(self) -> Section {
        self.entry().section
    }

    /// Returns the default severity of findings with this code.
    pub fn severity(self) -> Severity {
        self.entry().severity
    }

    /// Returns a short title for the problem.
    pub fn title(self) -> &'static str {
        self.entry().title
    }

    /// Returns what the problem means for the cluster, in one sentence.
    pub fn means(self) -> &'static str {
        self.entry().means
    }

    /// Returns what to do, in one sentence.
    pub fn remedy(self) -> &'static str {
        static TEXTS: LazyLock<Vec<String>> =
            LazyLock::new(|| Vec::from_iter(Code::ALL.iter().map(|code| code.steps().to_string())));
        &TEXTS[self as usize]
    }

    /// Returns the whole explanation in Markdown, without a heading.
    pub fn explanation(self) -> String {
        self.explanation_with(JOINING)
    }

    /// Returns the explanation. It has the sentences `joining` if the remedy lets a node join.
    pub(crate) fn explanation_with(self, joining: &str) -> String {
        let Entry {
            means,
            more,
            severity,
            section,
            ..
        } = self.entry();
        let remedy = self.remedy();
        let kind = match severity {
            Severity::Fault => "fault",
            Severity::Hint => "hint",
        };
        let first = if self.steps().lets_join() {
            joining
        } else {
            ""
        };
        format!(
            "*{}, {kind}*: {means}.\n\nTo do: {first}{remedy}.\n\n{more}\n",
            section.title()
        )
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn names_are_unique_and_found() {
        let names: HashSet<&str> = Code::ALL.iter().map(|code| code.name()).collect();
        assert_eq!(names.len(), Code::ALL.len());
        for code in Code::ALL {
            assert_eq!(Code::named(code.name()), Some(*code));
            for text in [code.title(), code.means(), code.remedy()] {
                assert!(!text.is_empty() && !text.ends_with('.'), "{code}: {text}");
            }
            assert!(code.entry().more.ends_with('.'), "{code}");
        }
    }
}

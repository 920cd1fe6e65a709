//! The table of all findings. Each is detected in one file of `findings/`: search there for its name in this enum.

use std::fmt::{self, Write as _};

use super::severity::Severity;

/// The part of the examination that leads to a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Section {
    /// The host that the doctor runs on.
    Host,
    /// Heartbeats.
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

    /// Returns its name, as `--only` takes it.
    pub fn name(self) -> &'static str {
        match self {
            Section::Host => "host",
            Section::Discovery => "discovery",
            Section::Nodes => "nodes",
            Section::Whole => "whole",
            Section::ExEsdb => "exesdb",
        }
    }

    /// Returns its heading.
    pub fn title(self) -> &'static str {
        match self {
            Section::Host => "This host",
            Section::Discovery => "Discovery",
            Section::Nodes => "Each node",
            Section::Whole => "The whole",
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
    remedy: &'static str,
    more: &'static str,
}

/// Makes an enum and its table. A code comes before those that it can cause.
macro_rules! codes {
    ($($code:ident = $name:literal, $section:ident, $severity:ident {
        title: $title:literal,
        means: $means:literal,
        remedy: $remedy:literal,
        more: $more:literal $(,)?
    })*) => {
        /// What the doctor can find. A code is less than those that it can cause.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum Code {
            $(#[doc = $title] $code,)*
        }

        impl Code {
            /// All codes, the likeliest cause first.
            pub const ALL: &[Code] = &[$(Code::$code,)*];

            fn entry(self) -> Entry {
                match self {
                    $(Code::$code => Entry {
                        name: $name,
                        section: Section::$section,
                        severity: Severity::$severity,
                        title: $title,
                        means: $means,
                        remedy: $remedy,
                        more: $more,
                    },)*
                }
            }
        }
    };
}

codes! {
    CookieFileMode = "cookie-file-mode", Host, Fault {
        title: "Other users can read the cookie file",
        means: "OTP refuses a cookie file that its group or others can access, and a node that reads it does not start",
        remedy: "chmod 400 the file",
        more: "`auth:init_cookie/0` looks at the mode of `~/.erlang.cookie` and stops the node with \"Cookie file ... must be \
            accessible by owner only\" unless the bits for group and others are all off. A node that takes its cookie from \
            `-setcookie` or `RELEASE_COOKIE` does not read the file, and may hide the fault until somebody opens a remote shell.",
    }
    NameForm = "name-form", Nodes, Fault {
        title: "A long name among short ones",
        means: "a node with a short name (no dot in its host) and one with a long name never connect, whatever else is right",
        remedy: "start it with the form of the others: --sname or RELEASE_DISTRIBUTION=sname for short, --name or =name for long",
        more: "A BEAM dials only hosts whose form is that of its own name (`inet_tcp_dist:splitnode/3`); the log of the one that \
            dials says \"System running to use fully qualified hostnames\" or \"System NOT running ...\". libcluster logs \
            \"unable to connect\" at most. Releases choose by `RELEASE_DISTRIBUTION` and `RELEASE_NODE`.",
    }
    SameNameTwice = "same-name-twice", Discovery, Fault {
        title: "Two nodes have the same name",
        means: "two machines gossip the same node name. Peers dial the one to which their resolver leads, and never reach the \
            other",
        remedy: "give each node a name of its own (RELEASE_NODE, --sname, the container's hostname)",
        more: "EPMD refuses a second node with the same name on one host. On two hosts nobody does, because each peer resolves \
            `name@host` for itself. Often both containers have the same `hostname:` or the same fixed `RELEASE_NODE`.",
    }
    HostResolvesElsewhere = "host-resolves-elsewhere", Nodes, Fault {
        title: "A host name resolves to a wrong address",
        means: "peers that dial the node reach another machine, or none",
        remedy: "correct /etc/hosts, the DNS or the container's network alias for that host",
        more: "A node is dialled at the address of the host in its name, not at the address from which its heartbeats come. In \
            containers the name must be the container's host name, or an alias on the network that all of them share.",
    }
    HostUnresolved = "host-unresolved", Nodes, Fault {
        title: "A host name has no address",
        means: "the node cannot be dialled: the host in its name is not known to the resolver",
        remedy: "add it to the DNS or to /etc/hosts, or attach both containers to the same network",
        more: "The node that dials resolves the part behind the `@`. Docker resolves container names only on user-defined \
            networks, never on the default bridge.",
    }
    HostSilent = "host-silent", Nodes, Fault {
        title: "A host does not answer at all",
        means: "neither EPMD nor any other port of the host answers: the host is down, or a firewall drops everything",
        remedy: "check that the machine runs and is on the network, then its firewall",
        more: "A closed port is refused at once. Silence means a packet filter that drops, a wrong address, or a machine that \
            is off.",
    }
    EpmdDown = "epmd-down", Nodes, Fault {
        title: "No EPMD runs on a host",
        means: "other nodes cannot look up the node's port, so no new connection is made. Existing connections continue",
        remedy: "start it on that host: epmd -daemon (or beamlink epmd); the nodes there register again within some seconds, \
            or at their next start",
        more: "Each node registers with the EPMD of its own host at its start, over a connection that it keeps. From OTP 25 on \
            `erl_epmd` connects again when EPMD comes back; until then new peers get \"connection refused\" on port 4369.",
    }
    EpmdSilent = "epmd-silent", Nodes, Fault {
        title: "EPMD's port is dropped",
        means: "nothing comes back from the EPMD of the host: a firewall drops TCP 4369, or EPMD hangs",
        remedy: "let TCP 4369 pass between the nodes, or expose it from the container",
        more: "Besides 4369 the distribution ports must pass; `inet_dist_listen_min` and `_max` make their range small.",
    }
    NodeUnknown = "node-unknown", Nodes, Fault {
        title: "EPMD does not know the node",
        means: "the host answers, and no node of that name is registered: it is not running, has another name, or has lost its \
            EPMD",
        remedy: "start the node, or correct its name; `beamlink names HOST` lists the registered nodes",
        more: "A node may run without being registered if it was started with `-start_epmd false`, or if its EPMD was killed \
            and started again: restart it, or call `erl_epmd:register_node/2` in it.",
    }
    StalePort = "epmd-stale-port", Nodes, Fault {
        title: "EPMD returns a wrong port",
        means: "nothing or another node answers at the port that EPMD returns: the registration is older than the node, or the \
            port cannot be reached from here",
        remedy: "look where the node listens on its host (ss -ltnp). If that is 127.0.0.1 only, change inet_dist_use_interface; \
            if a firewall refuses the port, open it; if the port is that of an earlier start, restart the node",
        more: "An entry outlives its node if something keeps the node's connection to EPMD open: a forked child, a proxy, or a \
            container that forwards the port of another.",
    }
    NodeFrozen = "node-frozen", Nodes, Fault {
        title: "A node is frozen",
        means: "its port accepts connections, and it does not answer: the process is stopped or swapped out, or all its \
            schedulers are busy",
        remedy: "look at the process on that host (state T or D in ps, SIGCONT, memory, a paused container); then restart it",
        more: "The kernel accepts connections for a stopped process, so only the handshake shows the fault. Peers keep the node \
            in `Node.list/0` until `net_ticktime` has passed, and calls to it hang.",
    }
    TlsOnly = "tls-only", Nodes, Fault {
        title: "A node uses TLS, and others do not",
        means: "it answers with TLS: nodes without `-proto_dist inet_tls` can never connect to it",
        remedy: "start all nodes with the same -proto_dist",
        more: "`inet_tls_dist` and `inet_tcp_dist` do not understand each other, and EPMD does not know which one a node uses.",
    }
    PlainOnly = "plain-only", Nodes, Fault {
        title: "A node does not use TLS, and others do",
        means: "it answers to plain distribution only: nodes with `-proto_dist inet_tls` can never connect to it",
        remedy: "start it with the -proto_dist and -ssl_dist_optfile of the others",
        more: "A node without TLS takes the first bytes of TLS for the length of a message, and waits for more. So the others see a time-out. `-proto_dist` \
            may be missing in one of `vm.args`, `ERL_FLAGS` and `ERL_AFLAGS`. The doctor only asks such a node for its status, and \
            sends nothing that proves the cookie.",
    }
    CertificateTooNew = "certificate-not-yet-valid", Nodes, Fault {
        title: "A certificate is not valid yet",
        means: "nodes that verify certificates refuse it, so no new connection is made: its time has not begun, or the clock of a \
            machine is behind",
        remedy: "compare the clocks of both machines (timedatectl), then the dates: openssl x509 -noout -dates -in FILE",
        more: "Each node uses its own clock. The doctor compares the clocks of nodes that verify certificates with that of its own \
            host, and reports a difference of more than a minute as a hint.",
    }
    CertificateExpired = "certificate-expired", Nodes, Fault {
        title: "A certificate has expired",
        means: "nodes that verify certificates refuse it, so no new connection is made. Existing connections continue",
        remedy: "renew the certificate and replace the file. New connections use it after two minutes at most; a restart is not needed",
        more: "It may also be a certificate between that of the node and its authority. OTP keeps what it has read of a file for two \
            minutes (`ssl_pem_cache_clean`); `ssl:clear_pem_cache/0` ends that at once. `-ssl_dist_optfile` itself is read at the start \
            only.",
    }
    CertificateAuthority = "certificate-authority-unknown", Nodes, Fault {
        title: "The authority of a certificate is not trusted",
        means: "nodes refuse the certificate, because none of the authorities in their `cacertfile` has signed it",
        remedy: "give all nodes the same cacertfile, and certificates of an authority in it. Intermediate certificates belong into \
            certfile, after that of the node",
        more: "To change the authority, first add the new one to `cacertfile` on all nodes, then replace the certificates, then remove \
            the old one.",
    }
    CertificateHost = "certificate-other-host", Nodes, Fault {
        title: "A certificate is for another host",
        means: "nodes that dial this one expect a certificate for the host in its name, and refuse the one that it has",
        remedy: "issue a certificate with that host in subjectAltName",
        more: "The host is what stands after the `@`: `DNS:node1` does not match \
            `app@node1.internal`. Write an address both as `DNS:` and as `IP:`. A wildcard needs \
            `customize_hostname_check`. OTP 25 ignores `{server_name_indication, disable}`.",
    }
    CertificateWithoutSan = "certificate-without-san", Nodes, Fault {
        title: "A certificate has no host in subjectAltName",
        means: "nodes with OTP 29 refuse it, because they ignore the common name (CN)",
        remedy: "issue a certificate with subjectAltName, such as DNS:node1, before the upgrade of other nodes",
        more: "OTP 25 and 27 accept a common name that is the host. As long as only they dial the node, this is a hint.",
    }
    CertificateUsage = "certificate-usage", Nodes, Fault {
        title: "A certificate must not be used for both sides of a connection",
        means: "its extendedKeyUsage lacks serverAuth or clientAuth. A node dials and is dialled, so it needs both",
        remedy: "issue a certificate with extendedKeyUsage=serverAuth,clientAuth, or without this extension",
        more: "Authorities for web servers issue certificates with `serverAuth` only. A node with such a certificate can be dialled, and \
            cannot dial nodes that verify it.",
    }
    CertificateMissing = "certificate-missing", Nodes, Fault {
        title: "A node has no certificate for connecting to others",
        means: "other nodes require a certificate of those who connect, and refuse this one",
        remedy: "add certfile and keyfile to the client options in the file of -ssl_dist_optfile, too",
        more: "`{verify, verify_peer}` in the server options asks for a certificate. The options of `server` do not apply to `client`.",
    }
    TlsVersions = "no-common-tls-version", Nodes, Fault {
        title: "Nodes have no version of TLS in common",
        means: "no connection is made, because one side allows only versions that the other does not",
        remedy: "allow both: {versions, ['tlsv1.3', 'tlsv1.2']} in the server and client options",
        more: "Unless `versions` is given, OTP 25 and 27 allow TLS 1.2 only for distribution, and OTP 29 allows 1.2 and 1.3.",
    }
    TlsCiphers = "no-common-cipher", Nodes, Fault {
        title: "Nodes have no cipher in common",
        means: "no connection is made, because one side allows only ciphers that the other does not, or for a reason that only the log \
            of the node names",
        remedy: "read the log of the node, then compare `ciphers` in the options of both",
        more: "An OTP node also gives this answer (`handshake_failure`) if it does not like the certificate of the other side. beamlink \
            has the ciphers with AES-GCM and ChaCha20, and no CBC.",
    }
    PortFiltered = "dist-port-dropped", Nodes, Fault {
        title: "A firewall drops the distribution port of a node",
        means: "EPMD returns the port, and nothing answers there: a firewall drops the packets",
        remedy: "let the port pass between the nodes, or fix its range (inet_dist_listen_min and _max) and open that",
        more: "Without a range, a node takes any free port at each start, so a firewall rule that was right yesterday may be \
            wrong today.",
    }
    PortClosed = "dist-port-closed", Nodes, Fault {
        title: "A node's distribution port is closed",
        means: "nothing listens at the port that was given or that EPMD returned",
        remedy: "check that the node runs, to which interface its port is bound \
            (inet_dist_use_interface), and that it has -proto_dist inet6_tcp for an IPv6 address",
        more: "A node that binds its port to 127.0.0.1 still registers it at EPMD, and only its own host can reach it.",
    }
    CookieMismatch = "cookie-mismatch", Nodes, Fault {
        title: "A node has another cookie",
        means: "both sides prove that they know the cookie, and this node has another one: it cannot connect to any node that \
            has ours",
        remedy: "give it the cookie of the others: RELEASE_COOKIE, --cookie, or ~/.erlang.cookie; mind a newline at the end of a file",
        more: "The node that dials logs nothing useful. The other one logs \"Connection attempt from node ... rejected. Invalid \
            challenge reply\". Cookies are compared byte by byte. If most nodes refuse us, our own cookie is the wrong one.",
    }
    FlagsRejected = "flags-rejected", Nodes, Fault {
        title: "A node lacks a required feature of the distribution",
        means: "its OTP release is too old, or it requires something that others do not have",
        remedy: "run OTP 25 or later everywhere",
        more: "OTP 25 made several flags mandatory (`DFLAG_DIST_MANDATORY_25`).",
    }
    NotAllowed = "not-allowed", Nodes, Fault {
        title: "A node accepts only certain nodes",
        means: "net_kernel:allow/1 was called there, so it accepts connections from listed nodes only",
        remedy: "add the peer's name by net_kernel:allow/1 on that node",
        more: "Until the first call of `net_kernel:allow/1`, every node is allowed. That call excludes all nodes that it does \
            not name.",
    }
    NotErlang = "not-erlang", Nodes, Fault {
        title: "Another program answers at a node's port",
        means: "the program at that port does not use Erlang's distribution protocol",
        remedy: "find the program that listens at that port on that host (ss -ltnp)",
        more: "The usual causes are a proxy, a health check, or a port that was reused.",
    }
    HandshakeFailed = "handshake-failed", Nodes, Fault {
        title: "A handshake fails",
        means: "the node was reached, and the handshake did not lead to a connection",
        remedy: "read the log of that node for the reason",
        more: "The evidence shows the stage and the message.",
    }
    RpcFailed = "rpc-failed", Nodes, Fault {
        title: "A node does not answer calls",
        means: "the node is connected, and does not answer calls: its schedulers or its code server hang",
        remedy: "look at its run queues and memory, from a shell on its host",
        more: "Calls use `erpc`, which needs a new process on the node and nothing else.",
    }
    DnsUnanswered = "dns-unanswered", Discovery, Fault {
        title: "The name servers do not answer",
        means: "nodes that look for each other by DNS find no new ones, and keep those that they have",
        remedy: "check the name servers in /etc/resolv.conf, and that UDP and TCP 53 pass",
        more: "dns_cluster and libcluster take an error for an empty answer. libcluster's DNSPoll and Kubernetes.DNS then even \
            disconnect their nodes. beamlink keeps the last answer.",
    }
    DnsEmpty = "dns-no-address", Discovery, Fault {
        title: "The DNS name of the cluster has no address",
        means: "nodes that look for each other by this name find nobody",
        remedy: "correct the name (DNS_CLUSTER_QUERY). On Kubernetes it must be that of a headless service (clusterIP: None) whose \
            selector matches the pods",
        more: "A name with fewer dots than `ndots` in /etc/resolv.conf is first completed by each entry of the search list there. A \
            headless service lists only pods that are ready, unless it has `publishNotReadyAddresses: true`.",
    }
    DnsNoNode = "dns-no-node", Discovery, Fault {
        title: "An address behind the DNS name has no node",
        means: "the record is out of date, the node has not started, or its EPMD cannot be reached. The others try to connect to it \
            every 5 s",
        remedy: "check that the node runs there, is distributed (RELEASE_DISTRIBUTION=name), has \
            -proto_dist inet6_tcp if the address is IPv6, and that its ports pass",
        more: "The EPMD of each address is asked for its names. Remote shells and guests do not count.",
    }
    DnsBasename = "dns-basename-differs", Discovery, Fault {
        title: "A node behind the DNS name has another basename",
        means: "nodes that poll DNS dial each address under one basename, usually their own, so they never find this node",
        remedy: "give all nodes the same name before the @ (RELEASE_NODE), or set the basename of the strategy",
        more: "dns_cluster takes the basename of the node that asks, unless its query is `{basename, name}`. libcluster has \
            `node_basename` and `application_name`. On Fly.io, a name with the number of the image changes with each deployment: old \
            and new nodes then form two clusters.",
    }
    DnsHostForm = "dns-host-differs", Discovery, Fault {
        title: "A node behind the DNS name does not have its address in its name",
        means: "nodes that poll DNS dial name@address, and give up when the node there gives another name",
        remedy: "start it as NAME@ADDRESS, in rel/env.sh.eex: export RELEASE_DISTRIBUTION=name RELEASE_NODE=NAME@ADDRESS",
        more: "Host names and addresses cannot be mixed in one cluster: for a BEAM, `app@10.0.0.7` and `app@web-1` are two nodes. A \
            strategy with SRV records or the mode `:hostname` finds nodes with host names.",
    }
    DnsFamilies = "dns-ipv4-and-ipv6", Discovery, Fault {
        title: "Some nodes behind the DNS name use IPv4 and others IPv6",
        means: "a node without -proto_dist inet6_tcp cannot connect to one whose name has an IPv6 address",
        remedy: "start all nodes with the same -proto_dist, each with an address of that kind in its name",
        more: "`inet_tcp`, the default, resolves hosts to IPv4 addresses only. On Fly.io and Railway all nodes need `-proto_dist \
            inet6_tcp` (ERL_AFLAGS).",
    }
    DnsGuest = "guest-behind-dns-name", Discovery, Hint {
        title: "A guest is behind the DNS name of the cluster",
        means: "every node tries to connect to this address every 5 s, and libcluster logs \"unable to connect\" each time",
        remedy: "give the guest labels that the selector of the service does not match",
        more: "Nodes that poll DNS dial every address under the basename of the cluster, and a guest has a name of its own. Nothing \
            breaks, but the logs fill.",
    }
    MulticastJoin = "multicast-join", Host, Fault {
        title: "The multicast group cannot be joined",
        means: "this host cannot hear the group",
        remedy: "give the host a route for it (ip route add 224.0.0.0/4 dev IF), or use broadcast",
        more: "A container without CAP_NET_ADMIN can join groups; a host without any route to 224.0.0.0/4 cannot. Linux lets a \
            socket join on 20 interfaces (net.ipv4.igmp_max_memberships). Only the interface that heartbeats use is \
            reported.",
    }
    NoBroadcast = "no-broadcast", Whole, Fault {
        title: "An interface cannot broadcast",
        means: "gossip is set to broadcast, and the interface towards that address cannot: no other node hears this one",
        remedy: "use multicast or another interface, or give the interface a broadcast address (ip addr add ... brd +)",
        more: "Tunnels (WireGuard, tun) and the loopback interface cannot broadcast. `ip link` shows BROADCAST for those that \
            can. libcluster ignores the error of `gen_udp:send`.",
    }
    GossipPortTaken = "gossip-port-taken", Host, Fault {
        title: "Another program uses the gossip port and does not share it",
        means: "no node of this host can hear heartbeats on that port, and a node that tries does not start",
        remedy: "stop that program, or use another gossip port on all nodes",
        more: "libcluster sets SO_REUSEADDR so that several nodes of a host can share the port. Every program that uses the \
            port must do so.",
    }
    GossipNoRoute = "gossip-no-route", Host, Fault {
        title: "No route leads to the gossip address",
        means: "the kernel refuses each heartbeat, and libcluster does not report it",
        remedy: "give the host a route for it (ip route add 224.0.0.0/4 dev IF, or a default route), or name the interface \
            (if_addr for broadcast, multicast_if for a group)",
        more: "255.255.255.255 and multicast need a route like any other address. A container on an internal network has no \
            default route.",
    }
    OwnEchoLost = "own-echo-lost", Host, Fault {
        title: "This host does not receive its own heartbeats",
        means: "the kernel should return what this host sends to the gossip address, and does not: a firewall on this host drops \
            UDP",
        remedy: "let the gossip port pass (UDP 45892) in the firewall of this host: iptables -L -n -v, nft list ruleset",
        more: "The kernel returns datagrams to a joined group or a broadcast address through the same packet filter as those of \
            other hosts. The doctor has sent an empty datagram, which all nodes ignore; to a group it does not leave the \
            host.",
    }
    NoSuchInterface = "no-such-interface", Host, Fault {
        title: "A configured interface does not exist",
        means: "no interface has the address in if_addr (EX_ESDB_CLUSTER_INTERFACE) or multicast_if: a node with this setting \
            does not start its gossip, or sends on no interface",
        remedy: "correct the address, or wait for the interface; 0.0.0.0 means all interfaces",
        more: "A container gets another address when it is created again.",
    }
    DeafIfAddr = "deaf-if-addr", Host, Fault {
        title: "if_addr keeps libcluster from hearing anything",
        means: "on Linux, a socket that is bound to one address receives neither multicast nor broadcast: an Elixir node with \
            this setting hears no other node, although others hear it",
        remedy: "set if_addr (EX_ESDB_CLUSTER_INTERFACE) to 0.0.0.0, and name the interface by multicast_if",
        more: "Linux delivers multicast and broadcast to sockets that are bound to 0.0.0.0 or to the destination itself. \
            beamlink uses a second socket, and is not affected.",
    }
    GroupNotJoined = "group-not-joined", Host, Fault {
        title: "broadcast_only with a multicast group",
        means: "broadcast_only keeps a node from joining the group that it sends to: it does not hear other hosts",
        remedy: "set broadcast_only to false, or the address to a broadcast address",
        more: "The opposite works: with a broadcast address and without broadcast_only, the kernel refuses to join the address \
            as a group, and libcluster ignores that.",
    }
    AddressIsUnicast = "gossip-address-unicast", Host, Fault {
        title: "The gossip address belongs to a single host",
        means: "it is neither a multicast group nor a broadcast address of this host, so at most one host receives heartbeats",
        remedy: "set EX_ESDB_GOSSIP_MULTICAST_ADDR to a group (239.255.0.1), to 255.255.255.255, or to the last address of this host's network",
        more: "172.20.255.255 is the broadcast address of 172.20.0.0/16 and of no other network. It must match the network of \
            the container.",
    }
    OwnNameElsewhere = "own-name-elsewhere", Host, Fault {
        title: "The node name configured here leads to another host",
        means: "the host in the name of this host's node has no address here, or that of another machine",
        remedy: "correct /etc/hosts or the DNS, or the name (RELEASE_NODE, BEAMLINK_NAME)",
        more: "Nodes on the same host use that name to dial it, too.",
    }
    EpmdAlien = "epmd-alien", Host, Fault {
        title: "Another program uses EPMD's port",
        means: "nodes of this host cannot register, so no other node finds them",
        remedy: "stop that program, or set ERL_EPMD_PORT on all hosts",
        more: "A proxy or a published container port at 4369 looks like an EPMD until somebody asks it for a node.",
    }
    CrashingHeartbeats = "crashing-heartbeats", Discovery, Fault {
        title: "Heartbeats that crash libcluster",
        means: "datagrams begin like heartbeats and do not contain an Erlang term: each one crashes the Gossip strategy of every \
            node that reads it, and sixteen within 1.5 s end its supervisor",
        remedy: "stop the sender; it is not a libcluster node",
        more: "libcluster calls `binary_to_term/1` on the bytes after `heartbeat::`. JSON there, or a heartbeat that is cut \
            off, raises in every node without a secret and in those with the same secret.",
    }
    KubernetesForbidden = "kubernetes-forbidden", Discovery, Fault {
        title: "The service account may not ask Kubernetes for the nodes",
        means: "nodes that look for each other by the API of Kubernetes find nobody, because a right is missing",
        remedy: "save the role and the binding below in a file each, and apply both: kubectl apply \
            -f FILE",
        more: "libcluster's Kubernetes strategy and beamlink need the verb `list`: libcluster for \
            `endpoints`, beamlink for these or `endpointslices`, and both for `pods` if they look \
            up pods. After a 403 libcluster disconnects the nodes that it has found before.",
    }
    KubernetesUnanswered = "kubernetes-unanswered", Discovery, Fault {
        title: "The API of Kubernetes does not say where the nodes are",
        means: "nodes that look for each other by this API do not notice new ones",
        remedy: "if this is not a pod, look for the nodes in another way (--peer). Otherwise look at the service account of the pod and at \
            network policies that keep it from the API server",
        more: "The API server is at KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT. The token and the certificate are in \
            `/var/run/secrets/kubernetes.io/serviceaccount`, unless `automountServiceAccountToken` is false.",
    }
    KubernetesNoMatch = "kubernetes-no-match", Discovery, Fault {
        title: "The selector matches nothing in Kubernetes",
        means: "nodes that look for each other with this selector find nobody",
        remedy: "give the service of the nodes this label (kubectl label service NAME KEY=VALUE), or correct the selector or the namespace",
        more: "The selector is compared with the labels of services, which Kubernetes copies to their endpoints. The labels of pods \
            count in the mode `pods` only (`kubernetes_ip_lookup_mode: :pods` in libcluster).",
    }
    KubernetesNotReady = "kubernetes-not-ready", Discovery, Fault {
        title: "Pods are left out because they are not ready",
        means: "other nodes do not look for the nodes in these pods. If a pod becomes ready only when its node has found others, it never \
            will be",
        remedy: "set publishNotReadyAddresses: true in the headless service, or look for the reason: kubectl describe pod NAME",
        more: "Kubernetes lists a pod as an address of its service when its readiness probe succeeds. With \
            `publishNotReadyAddresses` it does so as soon as the pod has an address.",
    }
    KubernetesOtherName = "kubernetes-other-name", Discovery, Fault {
        title: "A pod does not have the expected node",
        means: "other nodes dial a name that does not exist there, again and again",
        remedy: "correct the basename or the mode of the strategy, or the name of the node (RELEASE_NODE)",
        more: "All nodes must have the same basename, the part before the `@`. The host in the name must have the form of the mode: \
            `ip`, `dns` or `hostname`. The EPMD of each pod was asked for the names that it knows. A guest behind the service of the \
            application makes all nodes log \"unable to connect\", because they take it for one of their own.",
    }
    NotAlive = "not-distributed", Discovery, Fault {
        title: "A node gossips without a name",
        means: "a BEAM that was started without --name or --sname sends heartbeats of nonode@nohost: nobody can connect to it",
        remedy: "start it with a name (RELEASE_NODE and RELEASE_DISTRIBUTION, --sname, --name)",
        more: "libcluster starts even if the node is not distributed.",
    }
    PlainHeartbeats = "plain-heartbeats", Discovery, Fault {
        title: "A node gossips without a secret",
        means: "the others have a secret. They ignore its plain heartbeats, and it ignores their encrypted ones, without a line \
            in any log",
        remedy: "give it the secret of the others (EX_ESDB_CLUSTER_SECRET, `secret:` in its topology), and restart it",
        more: "libcluster ignores what it cannot read. The usual cause is a variable that is empty or missing in one service of \
            a compose file.",
    }
    SecretDiffers = "secret-differs", Discovery, Fault {
        title: "A node gossips with another secret",
        means: "the others cannot read its heartbeats, and it cannot read theirs: they never find each other, without a line in \
            any log",
        remedy: "give it the secret of the others (EX_ESDB_CLUSTER_SECRET, `secret:` in its topology), and restart it",
        more: "Heartbeats are encrypted with AES-256-CBC and the SHA-256 of the secret. libcluster ignores what it cannot \
            decrypt. The doctor compares fingerprints (the first four bytes of the SHA-256), never secrets.",
    }
    AddressDiffers = "gossip-address-differs", Discovery, Fault {
        title: "A node gossips at another address",
        means: "it sends to a group on which the others do not listen",
        remedy: "give it the multicast_addr of the others (EX_ESDB_GOSSIP_MULTICAST_ADDR) and their broadcast_only, and restart it",
        more: "The defaults differ: 233.252.1.32 in libcluster 3.3 and later, 230.1.1.251 before, 239.255.0.1 in ExESDB's code, a broadcast \
            address in its guide.",
    }
    PortDiffers = "gossip-port-differs", Discovery, Fault {
        title: "A node gossips at another port",
        means: "heartbeats go to a port that the others do not listen on",
        remedy: "give it the port of the others (EX_ESDB_CLUSTER_PORT, GOSSIP_PORT; libcluster's own is 45892), and restart it",
        more: "libcluster sends to the port on which it listens.",
    }
    ReckonSecretInClear = "reckon-secret-in-clear", Discovery, Fault {
        title: "A node of ReckonDB sends the cluster secret in clear text",
        means: "everybody on the network can read the secret, and nodes with reckon-db 5.1 or later ignore this one",
        remedy: "update it to reckon-db 5.1 or later. Then give all nodes a new secret (RECKON_DB_CLUSTER_SECRET)",
        more: "Up to 5.0, the gossip of reckon-db contains the secret itself. Since 5.1 it contains a signature made with it \
            (HMAC-SHA256), and the older format is ignored.",
    }
    ReckonSecretDiffers = "reckon-secret-differs", Discovery, Fault {
        title: "A node of ReckonDB has another secret",
        means: "nodes with different secrets ignore each other's gossip, without a line in any log",
        remedy: "give all nodes of the cluster, and this host, the same RECKON_DB_CLUSTER_SECRET, and restart those that had another. If \
            it is another cluster, nothing is to be done",
        more: "ReckonDB signs its gossip with the secret. A node without a secret neither sends nor listens, and logs \"Discovery \
            disabled\" at its start.",
    }
    ReckonClockDiffers = "reckon-clock-differs", Discovery, Fault {
        title: "A clock is wrong by more than a minute, so nodes of ReckonDB ignore each other",
        means: "a node ignores gossip with a time that is more than 60 s from its own clock, without a line in any log",
        remedy: "correct the clock of that host, or let NTP set it (timedatectl)",
        more: "The gossip of reckon-db contains the time at which it was sent, so that old datagrams cannot be used again. Existing \
            connections do not depend on the clock.",
    }
    GossipBlocked = "gossip-blocked", Discovery, Fault {
        title: "Heartbeats do not get through",
        means: "the settings are equal, and heartbeats to or from this host are lost: something drops UDP",
        remedy: "let UDP 45892 pass (iptables, nft, security groups, multicast snooping on the switch)",
        more: "Broadcast and multicast do not leave a network, so nodes on two subnets never hear each other. Switches with \
            IGMP snooping and without a querier forget groups after some minutes. The doctor compares how many datagrams \
            each node sent and received, and what arrives at its own host. So it does not notice a node that misses only one \
            other; `beamlink gossip listen` on the host of that node shows it.",
    }
    NotGossiping = "not-gossiping", Whole, Fault {
        title: "A node does not gossip",
        means: "the others use libcluster's Gossip and it does not: it finds no node and is not found, and a lost connection is \
            not made again",
        remedy: "start libcluster on it with the topology of the others. If it is configured, the log of the node says why the \
            strategy stopped",
        more: "The node was asked: none of its UDP sockets belongs to a process of a module …Gossip. If it gossips and its \
            heartbeats do not arrive, that is `gossip-blocked`. A node that is not meant to gossip, such as a shell, is not \
            reported if it is connected and holds no store.",
    }
    TicktimeDiffers = "net-ticktime-differs", Whole, Fault {
        title: "net_ticktime differs",
        means: "nodes disagree about when a silent peer counts as dead: the one with the smaller value drops healthy peers",
        remedy: "give it the net_ticktime of the others (-kernel net_ticktime N), and restart it",
        more: "OTP's documentation asks for the same value on all nodes of a cluster; the default is 60 s.",
    }
    Partitioned = "partitioned", Whole, Fault {
        title: "The cluster is partitioned",
        means: "the parts have no connection with each other, and each believes that it is the whole cluster",
        remedy: "follow the findings before this one. If there are none, connect one node of each \
            part (Node.connect/1)",
        more: "Either all parts answered, and their lists show that they are apart. Or nothing comes back from one of them, and no node \
            that answers is connected to it. `doctor` lets nodes of each part resolve the \
            others and try their ports, and TLS, without connecting them. A failed TLS handshake \
            leaves a notice in the log of the other node. What the partition explains is listed \
            as evidence.",
    }
    OverlappingPartition = "overlapping-partition", Whole, Fault {
        title: "An overlapping partition",
        means: "some nodes see only some of the others. With prevent_overlapping_partitions (on since OTP 25), `global` \
            continues to disconnect nodes until the parts are separate",
        remedy: "follow the findings before this one. If there are none, let all nodes dial each \
            other (connect_all)",
        more: "A partition overlaps if two nodes cannot reach each other, and a third one reaches both. `global` of OTP 25 and \
            later drops connections to separate the parts, and logs a warning on each node.",
    }
    MissingEdge = "missing-edge", Whole, Fault {
        title: "Two healthy nodes are not connected",
        means: "calls and messages between these two fail, although both work with the other nodes",
        remedy: "connect them (`Node.connect/1` on one of them), and check that gossip reaches both",
        more: "Causes: a firewall between these two alone, a name that only one of them resolves, `connect_all false`, or \
            `Node.disconnect/1`.",
    }
    MnesiaSplit = "mnesia-split", Whole, Fault {
        title: "Mnesia is split",
        means: "each side keeps its own changes, and the other never gets them, even after the nodes are connected again",
        remedy: "connect the nodes, and decide which side loses the changes that it made alone. Restart Mnesia on the nodes of that \
            side, one at a time (RabbitMQ: `rabbitmqctl stop_app`, then `start_app`; ejabberd: restart the node)",
        more: "Each node is asked for `mnesia:system_info(db_nodes)`, all members, and `running_db_nodes`, those with which it \
            exchanges changes. After a partition Mnesia does not merge its tables. A restarted node takes over those of the side \
            that kept running. RabbitMQ restarts a side by itself with `cluster_partition_handling = pause_minority` or `autoheal`, \
            and does not with `ignore`, its default.",
    }
    MnesiaStopped = "mnesia-stopped", Whole, Fault {
        title: "Mnesia does not run on one of its members",
        means: "what the others change is missing there until it runs again, and queues or sessions on it cannot be reached",
        remedy: "start it there (RabbitMQ: `rabbitmqctl start_app`). If the member is gone for good, remove it from the others \
            (`rabbitmqctl forget_cluster_node`, `ejabberdctl leave_cluster`)",
        more: "The members are those of `mnesia:system_info(db_nodes)`. Mnesia keeps this list on disk, so a stopped one knows it, too.",
    }
    SplitBrain = "split-brain", ExEsdb, Fault {
        title: "A store has more than one leader",
        means: "parts of the cluster write independently: one side never sees what the other stores",
        remedy: "export each side (`beamlink events export FILE --node NODE`), and repair the \
            network. Stop all nodes of the smaller side, 6 s apart. Start one, wait until \
            `beamlink validate NODE --replicas N --wait 120` succeeds for the N nodes that \
            run, and go on with the next. Then import the export of the smaller side",
        more: "Each member is asked for the members (`ra_leaderboard:lookup_members/1`) and the leader \
            (`ra_leaderboard:lookup_leader/1`). Nodes that name the same leader are one side. \
            A node that stops \
            deletes its replica, and one that starts joins the store of any node that it sees. \
            The import reports streams that have different events on the two sides.",
    }
    NoQuorum = "no-quorum", ExEsdb, Fault {
        title: "A store has lost its majority",
        means: "nothing can be written: an append waits until more than half of the members run the store again",
        remedy: "start the members that are named here, 3 s apart, and stop no other node: it \
            would delete its replica. Then wait until `beamlink validate NODE --replicas N \
            --wait 120` succeeds, where N is the number of members",
        more: "The members are those that ra knows (`ra_leaderboard:lookup_members/1`), whether they run or not. A member counts as \
            running if it answers and `khepri_cluster:get_store_ids/0` names the store there. ExESDB's own `quick_health_check` \
            says `healthy` without a majority, too. An append that timed out may be stored \
            once the majority is back. \
            Do not pause longer between the starts: see docs/EXESDB.md, section 6.",
    }
    MemberDown = "member-down", ExEsdb, Fault {
        title: "A member of a store is down",
        means: "the store still works, and has fewer members left to lose. Without a majority nothing can be written",
        remedy: "start the node again, and stop no other one until `beamlink validate NODE \
            --replicas N --wait 120` succeeds. If it is gone for good, remove it: `beamlink rpc \
            NODE ':ra.remove_member({:STORE, node()}, {:STORE, :\"GONE\"})'`",
        more: "A node that is gone remains a member until it is removed, and counts for the majority. ra and khepri go on to name it, \
            and may name it as the leader.",
    }
    StoreStopped = "store-stopped", ExEsdb, Fault {
        title: "A store does not run on one of its members",
        means: "the node is up, and its store has stopped: it counts as a member that is down",
        remedy: "read the log of the node for the reason, then restart the node",
        more: "`khepri_cluster:get_store_ids/0` returns the stores that run on a node. A node \
            that started less than 30 s ago is reported as `store-starting`.",
    }
    MembersDiffer = "members-differ", ExEsdb, Fault {
        title: "Nodes disagree about the members of a store",
        means: "a node is outside the store, or does not know all members",
        remedy: "restart the node that is outside, once the others have a leader",
        more: "Each node is asked for `ra_leaderboard:lookup_members/1`.",
    }
    NoLeader = "no-leader", ExEsdb, Fault {
        title: "A store has no leader",
        means: "nothing can be written: a majority of its members is down, or an election does not end",
        remedy: "start members until a majority is up, 3 s apart, and stop no other node",
        more: "`ra_leaderboard:lookup_leader/1` returns `undefined` on every node.",
    }
    SwarmSilent = "swarm-silent", ExEsdb, Fault {
        title: "Swarm's tracker does not answer",
        means: "workers cannot be found or started, because the tracker waits for a peer",
        remedy: "look for a node that hangs, or that does not answer Swarm's questions, and \
            restart it. If there is none, restart this node",
        more: "Swarm 3.4 asks each new node for its applications, without a time limit. One node that does not answer stops all \
            trackers.",
    }
    SwarmStuck = "swarm-stuck", ExEsdb, Fault {
        title: "Swarm registers no processes",
        means: "the trackers of Swarm wait for each other. ExESDB has no gateway workers, so nobody can read or write",
        remedy: "restart one of them, and run the doctor again half a minute later. The others may go on by themselves",
        more: "ExESDB nodes that start at the same time can block each other. `sys:get_state('Elixir.Swarm.Tracker')` then begins with \
            `syncing` or `awaiting_sync_ack`, not with `tracking`, and `sync_node` in it is the node that it waits for. Only the restart \
            of a node in a circle helps. Start the nodes one after the other. For 30 s after the start of a node nothing is reported.",
    }
    StoreStarting = "store-starting", ExEsdb, Hint {
        title: "A node has just started, and is not a working member of its store yet",
        means: "the store has one replica less than it will have. A node that is stopped now takes \
            another one with it",
        remedy: "stop no other node until `beamlink validate NODE --replicas N --wait 120` \
            succeeds, where N is the number of nodes with the store",
        more: "ExESDB starts with a store of its own, and joins that of the others after \
            EX_ESDB_TIMEOUT (10 s). From 30 s after the start of the node, the same state is \
            a fault.",
    }
    ClusterMonitorCrashes = "cluster-monitor-crashes", ExEsdb, Hint {
        title: "Nodes that come and go can erase the store of ExESDB",
        means: "four such events within 6 s make ExESDB restart and delete its replica, on all \
            these nodes at once. Guests and real nodes count alike",
        remedy: "add `config :phoenix_pubsub, name: :ex_esdb_system` to the configuration of \
            each node. On a running node: `beamlink rpc NODE \
            'Application.put_env(:phoenix_pubsub, :name, :ex_esdb_system)'`",
        more: "`ExESDBGater.ClusterMonitor` broadcasts each `nodeup` and `nodedown` on a PubSub \
            that does not exist, and crashes. Its supervisor allows three restarts. The command \
            needs no restart, and lasts until the next one. docs/SAFETY.md says how beamlink \
            limits its guests on such a cluster.",
    }
    CertificateUnverifiable = "certificate-unverifiable", Nodes, Hint {
        title: "beamlink cannot verify a certificate",
        means: "the doctor could not examine the node. Other nodes may well accept the certificate",
        remedy: "compare the fingerprint, and repeat the command with the --tls-pin that is shown",
        more: "See docs/TLS.md.",
    }
    CertificateExpires = "certificate-expires-soon", Nodes, Hint {
        title: "A certificate expires within 30 days",
        means: "from then on, nodes that verify certificates refuse it, and no new connection is made",
        remedy: "renew it and replace the file. New connections use it after two minutes at most; a restart is not needed",
        more: "Each node reads its own certificates for this. Private keys are not read.",
    }
    TlsOptionsDiffer = "tls-options-differ", Whole, Hint {
        title: "Only some nodes verify certificates",
        means: "a node with verify_none accepts everybody who has the cookie, and hides certificates that the others refuse",
        remedy: "give all nodes the same options (-ssl_dist_optfile)",
        more: "Whether two nodes connect may then depend on which of them dials.",
    }
    TlsOld = "old-tls-version", Whole, Hint {
        title: "Nodes allow TLS 1.2 only",
        means: "a busy connection between them and a beamlink node is replaced from time to time, because TLS 1.2 needs new keys then",
        remedy: "allow TLS 1.3, too: {versions, ['tlsv1.3', 'tlsv1.2']} in the server and client options",
        more: "OTP renegotiates after 2^28 records, which beamlink does not support (docs/PROTOCOL.md, 2.6). OTP 25 and 27 allow only TLS \
            1.2 for distribution unless `versions` is given. Connections between BEAMs are not affected.",
    }
    KernelDiffers = "kernel-settings-differ", Whole, Hint {
        title: "Kernel settings differ",
        means: "prevent_overlapping_partitions and connect_all should be the same on all nodes",
        remedy: "give all nodes the same value, and restart the one that differs",
        more: "If only some nodes have `prevent_overlapping_partitions`, `global` disconnects nodes to which others stay \
            connected. With `connect_all false`, a node connects only to the nodes that it names, and does not learn of the \
            others.",
    }
    NearLimit = "near-limit", Nodes, Hint {
        title: "A node is near a limit",
        means: "a BEAM that reaches its limit of atoms, processes or ports fails. Without free atoms the whole VM stops at once",
        remedy: "find out what creates them; raise the limit with +t, +P or +Q",
        more: "Atoms are never freed. A random node name leaves an atom on every node that hears of it.",
    }
    SortsFirst = "guest-sorts-first", Whole, Fault {
        title: "The name of a guest sorts before those of the stores",
        means: "ExESDB makes the node with the lowest name its coordinator, and a guest cannot be one",
        remedy: "give the guest a name that sorts last, such as zz_maint_NAME",
        more: "Swarm ignores nodes whose names match `.+_maint_.+`.",
    }
    GuestCounted = "guest-counted", Whole, Fault {
        title: "A library gives work to a guest",
        means: "the guest does not run the application, so what is given to it is lost",
        remedy: "join as a hidden node (--hidden), or with a name that the library leaves out (--name)",
        more: "Horde, Quantum, libring, Cachex and Swarm can spread work over all nodes that they see. A node is asked for its \
            registered names, which show whether a library watches nodes. docs/SAFETY.md says what each of them does with a guest.",
    }
    HiddenMember = "hidden-member", Whole, Hint {
        title: "A hidden node works as a member",
        means: "the others do not list it in Node.list/0, so `global`, `pg`, Phoenix.PubSub, Horde and everything else that asks for \
            the visible nodes leaves it out",
        remedy: "start it without -hidden. If it is to be called only, nothing is to be done",
        more: "A hidden node connects to no other node by itself, and is connected to by none: `global` passes on only visible ones. \
            Remote shells, commands and hidden beamlink nodes are not reported.",
    }
    JoinHearsNobody = "join-hears-nobody", Discovery, Hint {
        title: "A node that joins with these settings would not find the cluster",
        means: "the doctor hears the members, because it listens at all usual addresses and learns the secrets of the nodes that it \
            visits. `beamlink join` listens at the configured address, with the configured secret",
        remedy: "give `beamlink join` the gossip address and the gossip secret of the cluster, or the name of a node (--peer)",
        more: "The members themselves have the same settings: nothing is wrong with them. An Elixir node with these settings would not \
            find them either.",
    }
    OtherCluster = "other-cluster", Discovery, Hint {
        title: "Another cluster is on the same network",
        means: "these nodes have neither the secret nor the cookie of this cluster, so they most likely belong to another one",
        remedy: "nothing, if that is right. If they belong to this cluster, name them: beamlink doctor NODE says what each of \
            them lacks",
        more: "If only the secret or only the cookie differs, the node counts as one of this cluster, and the difference is a \
            fault. Clusters on the same network can have different gossip ports (`port:`, EX_ESDB_CLUSTER_PORT), so that \
            they do not hear each other.",
    }
    NotGossip = "not-gossip", Discovery, Hint {
        title: "Another program sends to the gossip port",
        means: "datagrams arrive that are not heartbeats. libcluster and beamlink ignore them",
        remedy: "find the sender by its address, and give it another port",
        more: "A heartbeat begins with `heartbeat::`, or it is encrypted and has a multiple of 16 bytes. Heartbeats that are \
            cut off come from tunnels with a small MTU or from a broken relay.",
    }
    EarClosed = "cannot-listen", Discovery, Hint {
        title: "An address could not be listened on",
        means: "heartbeats to this address are missing in the report",
        remedy: "find the program that uses the port on this host: ss -lunp",
        more: "The doctor shares the port with libcluster nodes. A program that does not share it excludes all others.",
    }
    ClockWrong = "clock-wrong", Host, Hint {
        title: "The clock of this host is wrong",
        means: "times in logs and events mislead, and certificates are not valid",
        remedy: "set it, or let NTP set it (timedatectl)",
        more: "Distribution does not depend on it, because it uses monotonic time.",
    }
    LoopbackName = "loopback-name", Host, Hint {
        title: "Other hosts cannot use the node's name",
        means: "the name leads every host to itself, so the node can be reached only from this host",
        remedy: "use a name whose host part the others resolve to this host",
        more: "`name@localhost` and `name@127.0.0.1` are for clusters on one machine.",
    }
    WeakSecret = "weak-secret", Host, Hint {
        title: "The gossip secret is weak",
        means: "somebody who guesses it can make nodes dial any address, and fill their atom tables",
        remedy: "use 32 random characters: openssl rand -base64 24",
        more: "Heartbeats are not signed. Everybody who receives one can try a list of secrets on it.",
    }
    WeakCookie = "weak-cookie", Host, Hint {
        title: "The cookie is weak",
        means: "somebody who guesses it can run any code on all nodes",
        remedy: "use a long random cookie, as `mix release` generates it",
        more: "The cookie is the only protection of a node. Somebody who records a handshake can try out cookies offline, \
            because it uses MD5.",
    }
    SecretFileMode = "secret-file-mode", Host, Hint {
        title: "Other users can read a file with a secret",
        means: "every user of this host can read the secret in it",
        remedy: "chmod 400 the file",
        more: "Secrets of Docker and Kubernetes are mounted with mode 0444. That is fine, because only the container sees them.",
    }
}

impl Code {
    /// Returns its name, as `beamlink explain` takes it.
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

    /// Returns the section that finds it.
    pub fn section(self) -> Section {
        self.entry().section
    }

    /// Returns how bad it is.
    pub fn severity(self) -> Severity {
        self.entry().severity
    }

    /// Returns a title.
    pub fn title(self) -> &'static str {
        self.entry().title
    }

    /// Returns what it means, in one sentence.
    pub fn means(self) -> &'static str {
        self.entry().means
    }

    /// Returns what to do, in one sentence.
    pub fn remedy(self) -> &'static str {
        self.entry().remedy
    }

    /// Returns the whole explanation in Markdown, without a heading.
    pub fn explanation(self) -> String {
        let Entry {
            means,
            remedy,
            more,
            severity,
            section,
            ..
        } = self.entry();
        let kind = match severity {
            Severity::Fault => "fault",
            Severity::Hint => "hint",
        };
        format!(
            "*{}, {kind}.* It means: {means}.\n\nTo do: {remedy}.\n\n{more}\n",
            section.title()
        )
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Returns the text of `docs/TROUBLESHOOTING.md`: the explanations of all codes.
pub fn troubleshooting() -> String {
    let mut text = "# Why does my cluster not form?\n\n\
        `beamlink doctor [NODE…]` looks for all of this in seconds, and names the machine. Each heading is the code of a finding, \
        the likeliest root of trouble first; `beamlink explain CODE` shows the same text. This file is generated \
        from `crates/doctor/src/code.rs`: `beamlink explain --all`.\n\n\
        **An ExESDB node deletes its replica when it stops.** Where a remedy says to \
        restart one, follow\n\
        [EXESDB.md](EXESDB.md#6-restarts): export first, and wait until it is a member again.\n\n"
        .to_owned();
    for code in Code::ALL {
        // Writing to a string does not fail.
        let _ = writeln!(text, "- [`{code}`](#{code}): {}", code.title());
    }
    for code in Code::ALL {
        let _ = write!(
            text,
            "\n## {code}\n\n**{}.** {}",
            code.title(),
            code.explanation()
        );
    }
    text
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

    #[test]
    fn the_document_is_what_the_table_says() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/TROUBLESHOOTING.md");
        let written = std::fs::read_to_string(path).unwrap_or_default();
        assert_eq!(
            written,
            troubleshooting(),
            "write it again: cargo run -- explain --all > docs/TROUBLESHOOTING.md"
        );
    }
}

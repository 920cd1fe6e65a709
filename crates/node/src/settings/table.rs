//! Every setting, one row each: its flag, variables, key and default.

// To add a setting of `join`:
//
// 1. Add a `Setting` here, and name it in the list `ALL` at the end of this file. `row.rs` explains
//    its fields. The flag, its help, the environment variable and the TOML key are generated from
//    the `Setting`.
// 2. Add a field to `NodeSettings` in `node.rs` beside it, or to `Settings` in `src/cli/settings`
//    if only the command needs it. Read it by `from.with_default` if the table has a default,
//    otherwise by `from.optional`. Both take a function that parses the string; `resolve::parsed`
//    is enough for types with `FromStr`.
// 3. Use the field in `NodeSettings::builder`, or in `src/cli/join.rs`.
// 4. Generate the table of `docs/CONFIGURATION.md`, as `CONTRIBUTING.md` says.
// 5. Run `cargo test --bin beamlink settings`. It names each place that you forgot.

use beamlink_wire::host;

pub use super::row::{Setting, Shape};

const NODE: &str = "Node";
const GOSSIP: &str = "Gossip (libcluster's settings)";
const REACH: &str = "Connections";
const RECKON: &str = "ReckonDB";
const TLS: &str = "TLS (-proto_dist inet_tls)";
const STORE: &str = "The event store";
const WATCH: &str = "Monitoring";
const RUN: &str = "Output and exit";

const A_PORT: &str = "a port from 1 to 65535";
const A_PEM_FILE: &str = "a PEM file";
const A_SWITCH: &str = "true or false";
const AN_IPV4: &str = "an IPv4 address such as 172.20.255.255";

pub const NAME: Setting = Setting {
    key: "name",
    flag: "name",
    shape: Shape::Value("NAME"),
    env: &["BEAMLINK_NAME"],
    default: None,
    expects: "a node name",
    heading: NODE,
    help: "Node name: name@host, or name on this host [default: zz_maint_beamlink@<host>]",
};

pub const LONG: Setting = Setting {
    key: "long",
    flag: "long",
    shape: Shape::Switch,
    env: &["BEAMLINK_LONG"],
    default: None,
    expects: A_SWITCH,
    heading: NODE,
    help: "Use the fully qualified host name [default: if the peers' names do]",
};

pub const COOKIE: Setting = Setting {
    key: "cookie",
    flag: "cookie",
    shape: Shape::Secret("COOKIE"),
    env: host::COOKIE_VARIABLES,
    default: None,
    expects: "a cookie",
    heading: NODE,
    help: "The cluster's cookie. Other users can see a flag in ps [default: ~/.erlang.cookie]",
};

pub const COOKIE_FILE: Setting = Setting {
    key: "cookie_file",
    flag: "cookie-file",
    shape: Shape::Value("PATH"),
    env: host::COOKIE_FILE_VARIABLES,
    default: None,
    expects: "a path",
    heading: NODE,
    help: "Read the cookie from this file",
};

pub const TLS_OPTFILE: Setting = Setting {
    key: "tls.optfile",
    flag: "tls-optfile",
    shape: Shape::Value("PATH"),
    env: &["BEAMLINK_TLS_OPTFILE"],
    default: None,
    expects: "an OTP option file",
    heading: TLS,
    help: "Connect over TLS with this -ssl_dist_optfile [default: that of the BEAM on this host, \
           from ERL_FLAGS or vm.args]",
};

pub const TLS_CERT: Setting = Setting {
    key: "tls.cert",
    flag: "tls-cert",
    shape: Shape::Value("PATH"),
    env: &["BEAMLINK_TLS_CERT"],
    default: None,
    expects: A_PEM_FILE,
    heading: TLS,
    help: "Connect over TLS with the certificate in this file",
};

pub const TLS_KEY: Setting = Setting {
    key: "tls.key",
    flag: "tls-key",
    shape: Shape::Value("PATH"),
    env: &["BEAMLINK_TLS_KEY"],
    default: None,
    expects: A_PEM_FILE,
    heading: TLS,
    help: "File with the certificate's private key [default: the certificate's file]",
};

/// The variable with the password of the key. There is no flag for it, because every user of this host could see it.
pub const TLS_PASSWORD: &str = "BEAMLINK_TLS_PASSWORD";

pub const TLS_PASSWORD_FILE: Setting = Setting {
    key: "tls.password_file",
    flag: "tls-password-file",
    shape: Shape::Value("PATH"),
    env: &["BEAMLINK_TLS_PASSWORD_FILE"],
    default: None,
    expects: "a path",
    heading: TLS,
    help: "Read the key's password from this file, instead of BEAMLINK_TLS_PASSWORD",
};

pub const TLS_CA: Setting = Setting {
    key: "tls.ca",
    flag: "tls-ca",
    shape: Shape::Value("PATH"),
    env: &["BEAMLINK_TLS_CA"],
    default: None,
    expects: A_PEM_FILE,
    heading: TLS,
    help: "Connect over TLS, and trust the authorities in this file",
};

pub const TLS_VERIFY: Setting = Setting {
    key: "tls.verify",
    flag: "tls-verify",
    shape: Shape::Value("HOW"),
    env: &["BEAMLINK_TLS_VERIFY"],
    default: None,
    expects: "one of full, chain, none",
    heading: TLS,
    help: "Connect over TLS, and verify authority and host (full), the authority only (chain), or \
           nothing (none) [default: as in the OTP options; otherwise full with --tls-ca or \
           --tls-pin, and none without]",
};

pub const TLS_PIN: Setting = Setting {
    key: "tls.pin",
    flag: "tls-pin",
    shape: Shape::List("SHA256"),
    env: &["BEAMLINK_TLS_PIN"],
    default: None,
    expects: "the fingerprint of a certificate: sha256: and 64 hexadecimal digits",
    heading: TLS,
    help: "Connect over TLS, and trust the certificate with this fingerprint; may be repeated",
};

pub const HIDDEN: Setting = Setting {
    key: "hidden",
    flag: "hidden",
    shape: Shape::Switch,
    env: &["BEAMLINK_HIDDEN"],
    default: Some("false"),
    expects: A_SWITCH,
    heading: NODE,
    help: "Join as a hidden node, listed only in Node.list(:hidden)",
};

pub const VISIBLE: Setting = Setting {
    key: "visible",
    flag: "visible",
    shape: Shape::Switch,
    env: &["BEAMLINK_VISIBLE"],
    default: Some("false"),
    expects: A_SWITCH,
    heading: NODE,
    help: "Be visible even if a library such as Quantum then loses jobs, keys or tables",
};

pub const FORCE_VISIBLE: Setting = Setting {
    key: "force_visible",
    flag: "force-visible",
    shape: Shape::Switch,
    env: &["BEAMLINK_FORCE_VISIBLE"],
    default: Some("false"),
    expects: A_SWITCH,
    heading: NODE,
    help: "Be visible beside other guests even if that can make ExESDB erase its store",
};

pub const NO_PROTECT_EXESDB: Setting = Setting {
    key: "no_protect_exesdb",
    flag: "no-protect-exesdb",
    shape: Shape::Switch,
    env: &["BEAMLINK_NO_PROTECT_EXESDB"],
    default: Some("false"),
    expects: A_SWITCH,
    heading: NODE,
    help: "Do not set the application key that protects ExESDB nodes from their defect",
};

pub const NET_TICKTIME: Setting = Setting {
    key: "net_ticktime",
    flag: "net-ticktime",
    shape: Shape::Value("SECS"),
    env: &["BEAMLINK_NET_TICKTIME"],
    default: Some("60"),
    expects: "a whole number of seconds from 1 to 65535",
    heading: NODE,
    help: "The cluster's net_ticktime",
};

pub const NO_GOSSIP: Setting = Setting {
    key: "no_gossip",
    flag: "no-gossip",
    shape: Shape::Switch,
    env: &["BEAMLINK_NO_GOSSIP"],
    default: Some("false"),
    expects: A_SWITCH,
    heading: GOSSIP,
    help: "Neither send heartbeats nor listen for them",
};

pub const AUTHENTICATED_GOSSIP: Setting = Setting {
    key: "gossip.authenticated",
    flag: "authenticated-gossip",
    env: &["BEAMLINK_AUTHENTICATED_GOSSIP"],
    help: "Use libcluster's AuthenticatedGossip instead of Gossip. Its key comes from the secret, \
           or else from the cookie",
    ..NO_GOSSIP
};

pub const GOSSIP_PORT: Setting = Setting {
    key: "gossip.port",
    flag: "gossip-port",
    shape: Shape::Value("PORT"),
    env: &[
        "BEAMLINK_GOSSIP_PORT",
        "EX_ESDB_CLUSTER_PORT",
        "GOSSIP_PORT",
    ],
    default: Some("45892"),
    expects: A_PORT,
    heading: GOSSIP,
    help: "UDP port of the heartbeats",
};

pub const IF_ADDR: Setting = Setting {
    key: "gossip.if_addr",
    flag: "if-addr",
    shape: Shape::Value("ADDR"),
    env: &["BEAMLINK_IF_ADDR", "EX_ESDB_CLUSTER_INTERFACE"],
    default: Some("0.0.0.0"),
    expects: AN_IPV4,
    heading: GOSSIP,
    help: "Address to listen on",
};

pub const MULTICAST_IF: Setting = Setting {
    key: "gossip.multicast_if",
    flag: "multicast-if",
    shape: Shape::Value("ADDR"),
    env: &["BEAMLINK_MULTICAST_IF"],
    default: None,
    expects: AN_IPV4,
    heading: GOSSIP,
    help: "Address of the interface that multicast uses [default: the kernel's choice]",
};

pub const MULTICAST_ADDR: Setting = Setting {
    key: "gossip.multicast_addr",
    flag: "multicast-addr",
    shape: Shape::Value("ADDR"),
    env: &["BEAMLINK_MULTICAST_ADDR", "EX_ESDB_GOSSIP_MULTICAST_ADDR"],
    default: Some("233.252.1.32"),
    expects: AN_IPV4,
    heading: GOSSIP,
    help: "Multicast or broadcast address of the heartbeats",
};

pub const MULTICAST_TTL: Setting = Setting {
    key: "gossip.multicast_ttl",
    flag: "multicast-ttl",
    shape: Shape::Value("HOPS"),
    env: &["BEAMLINK_MULTICAST_TTL"],
    default: Some("1"),
    expects: "a number from 0 to 255",
    heading: GOSSIP,
    help: "How many routers a heartbeat may pass",
};

pub const BROADCAST_ONLY: Setting = Setting {
    key: "gossip.broadcast_only",
    flag: "broadcast-only",
    shape: Shape::Switch,
    env: &["BEAMLINK_BROADCAST_ONLY"],
    default: Some("false"),
    expects: A_SWITCH,
    heading: GOSSIP,
    help: "Treat the multicast address as a broadcast address",
};

pub const SECRET: Setting = Setting {
    key: "gossip.secret",
    flag: "secret",
    shape: Shape::Secret("SECRET"),
    env: &["BEAMLINK_SECRET", "EX_ESDB_CLUSTER_SECRET"],
    default: None,
    expects: "a secret",
    heading: GOSSIP,
    help: "Secret that encrypts the heartbeats. Other users can see a flag in ps [default: no \
           encryption, or the cookie with --authenticated-gossip]",
};

pub const NO_SECRET: Setting = Setting {
    key: "gossip.no_secret",
    flag: "no-secret",
    shape: Shape::Switch,
    env: &["BEAMLINK_NO_SECRET"],
    default: Some("false"),
    expects: A_SWITCH,
    heading: GOSSIP,
    help: "Use no gossip secret, even if a variable or a file has one",
};

pub const SECRET_FILE: Setting = Setting {
    key: "gossip.secret_file",
    flag: "secret-file",
    shape: Shape::Value("PATH"),
    env: &["BEAMLINK_SECRET_FILE"],
    default: None,
    expects: "a path",
    heading: GOSSIP,
    help: "Read the gossip secret from this file",
};

pub const OLD_SECRET_FILE: Setting = Setting {
    key: "gossip.old_secret_file",
    flag: "old-secret-file",
    shape: Shape::Value("PATH"),
    env: &["BEAMLINK_OLD_SECRET_FILE"],
    default: None,
    expects: "a path",
    heading: GOSSIP,
    help: "Also send and accept heartbeats with the secret in this file while it exists, to \
           change the secret of a running cluster",
};

pub const PEER: Setting = Setting {
    key: "peer",
    flag: "peer",
    shape: Shape::List("NODE[=[ADDRESS:]PORT]"),
    env: &["BEAMLINK_PEER"],
    default: None,
    expects: "name@host, name@host=port or name@host=address:port",
    heading: REACH,
    help: "Connect to this node; a port bypasses EPMD. May be repeated",
};

pub const DISCOVER: Setting = Setting {
    key: "discover",
    flag: "discover",
    shape: Shape::List("HOW"),
    env: &["BEAMLINK_DISCOVER", "DNS_CLUSTER_QUERY"],
    default: None,
    expects: "dns=NAME, srv=NAME, kubernetes=SELECTOR, hosts=HOST,…, reckon or gossip",
    heading: REACH,
    help: "Also find nodes by dns=NAME, srv=NAME, kubernetes=SELECTOR, hosts=HOST,… or reckon. \
           May be repeated",
};

pub const RECKON_SECRET: Setting = Setting {
    key: "reckon.secret",
    flag: "reckon-secret",
    shape: Shape::Secret("SECRET"),
    env: &["BEAMLINK_RECKON_SECRET", "RECKON_DB_CLUSTER_SECRET"],
    default: None,
    expects: "a secret",
    heading: RECKON,
    help: "Find the ReckonDB nodes that have this secret. Other users can see a flag in ps \
           [default: off]",
};

pub const RECKON_SECRET_FILE: Setting = Setting {
    key: "reckon.secret_file",
    flag: "reckon-secret-file",
    shape: Shape::Value("PATH"),
    env: &["BEAMLINK_RECKON_SECRET_FILE"],
    default: None,
    expects: "a path",
    heading: RECKON,
    help: "Read the ReckonDB secret from this file",
};

pub const RECKON_PORT: Setting = Setting {
    key: "reckon.port",
    flag: "reckon-port",
    shape: Shape::Value("PORT"),
    env: &["BEAMLINK_RECKON_PORT", "RECKON_DB_CLUSTER_PORT"],
    default: Some("45892"),
    expects: A_PORT,
    heading: RECKON,
    help: "UDP port of ReckonDB's gossip",
};

pub const RECKON_MULTICAST_ADDR: Setting = Setting {
    key: "reckon.multicast_addr",
    flag: "reckon-multicast-addr",
    shape: Shape::Value("ADDR"),
    env: &[
        "BEAMLINK_RECKON_MULTICAST_ADDR",
        "RECKON_DB_CLUSTER_MULTICAST_ADDR",
    ],
    default: Some("239.255.0.1"),
    expects: AN_IPV4,
    heading: RECKON,
    help: "Multicast address of ReckonDB's gossip",
};

pub const EPMD: Setting = Setting {
    key: "epmd",
    flag: "epmd",
    shape: Shape::Value("MODE"),
    env: &["BEAMLINK_EPMD"],
    default: Some("auto"),
    expects: "one of auto, external, embedded, none",
    heading: REACH,
    help: "Use this host's EPMD (external), run one (embedded), do whichever works (auto), or use \
           fixed ports (none)",
};

pub const EPMD_PORT: Setting = Setting {
    key: "epmd_port",
    flag: "epmd-port",
    shape: Shape::Value("PORT"),
    env: host::EPMD_PORT_VARIABLES,
    default: Some("4369"),
    expects: A_PORT,
    heading: REACH,
    help: "EPMD's port, here and on the peers",
};

pub const EPMD_ADDR: Setting = Setting {
    key: "epmd_addr",
    flag: "epmd-addr",
    shape: Shape::List("ADDR"),
    env: &["BEAMLINK_EPMD_ADDR", "ERL_EPMD_ADDRESS"],
    default: None,
    expects: "an IP address",
    heading: REACH,
    help: "Address on which beamlink's own EPMD listens, besides loopback. May be repeated \
           [default: all]",
};

pub const DIST_PORT: Setting = Setting {
    key: "dist_port",
    flag: "dist-port",
    shape: Shape::Value("PORT"),
    env: &["BEAMLINK_DIST_PORT", "ERL_DIST_PORT"],
    default: None,
    expects: A_PORT,
    heading: REACH,
    help: "Port for incoming connections [default: any free port]",
};

pub const PEER_PORT: Setting = Setting {
    key: "peer_port",
    flag: "peer-port",
    shape: Shape::Value("PORT"),
    env: host::PEER_PORT_VARIABLES,
    default: None,
    expects: A_PORT,
    heading: REACH,
    help: "Port on which all nodes of a cluster without EPMD listen [default: ask EPMD; one-shot \
           commands first take the -erl_epmd_port of the BEAM on this host]",
};

pub const DIST_ADDR: Setting = Setting {
    key: "dist_addr",
    flag: "dist-addr",
    shape: Shape::Value("ADDR"),
    env: &["BEAMLINK_DIST_ADDR"],
    default: None,
    expects: "an IP address",
    heading: REACH,
    help: "Address for incoming connections [default: all]",
};

pub const STATE_DIR: Setting = Setting {
    key: "state_dir",
    flag: "state-dir",
    shape: Shape::Value("PATH"),
    env: &["BEAMLINK_STATE_DIR"],
    default: None,
    expects: "a path, or none",
    heading: REACH,
    help: "Directory that records when this node left, or none. It is used after a restart if no \
           peer can be asked whether the node may be visible [default: $XDG_RUNTIME_DIR/beamlink, \
           else /tmp/beamlink-<uid>]",
};

pub const BACKUP: Setting = Setting {
    key: "backup",
    flag: "backup",
    shape: Shape::Value("DIR"),
    env: &["BEAMLINK_BACKUP"],
    default: None,
    expects: "a path",
    heading: STORE,
    help: "Keep a continuous copy of ExESDB's events and snapshots in DIR/STORE [default: off]",
};

pub const HTTP: Setting = Setting {
    key: "http",
    flag: "http",
    shape: Shape::Value("ADDR"),
    env: &["BEAMLINK_HTTP"],
    default: None,
    expects: "an address with a port such as 127.0.0.1:4000, or a port",
    heading: WATCH,
    help: "Serve health checks, metrics and a page at ADDR:PORT, or at a PORT on loopback \
           [default: off]",
};

pub const READY_WHEN: Setting = Setting {
    key: "ready_when",
    flag: "ready-when",
    shape: Shape::Value("N"),
    env: &["BEAMLINK_READY_WHEN"],
    default: Some("0"),
    expects: "a number",
    heading: WATCH,
    help: "Report ready (/readyz, /health) only while at least N visible peers are connected",
};

pub const OTLP: Setting = Setting {
    key: "otlp",
    flag: "otlp",
    shape: Shape::Value("URL"),
    env: &["BEAMLINK_OTLP", "OTEL_EXPORTER_OTLP_ENDPOINT"],
    default: None,
    expects: "an address",
    heading: WATCH,
    help: "Export metrics and traces to this OpenTelemetry collector, such as \
           http://127.0.0.1:4318. Needs a build with the feature otel [default: off]",
};

pub const EXIT_WHEN: Setting = Setting {
    key: "exit_when",
    flag: "exit-when",
    shape: Shape::Value("N"),
    env: &["BEAMLINK_EXIT_WHEN"],
    default: None,
    expects: "a number of at least 1",
    heading: RUN,
    help: "Exit with status 0 once N peers are connected",
};

pub const TIMEOUT: Setting = Setting {
    key: "timeout",
    flag: "timeout",
    shape: Shape::Value("TIME"),
    env: &["BEAMLINK_TIMEOUT"],
    default: None,
    expects: "a duration above 0 such as 5, 5s or 500ms",
    heading: RUN,
    help: "Exit with status 16 after this time, such as 5s or 500ms",
};

pub const JSON: Setting = Setting {
    key: "json",
    flag: "json",
    shape: Shape::Switch,
    env: &["BEAMLINK_JSON"],
    default: Some("false"),
    expects: A_SWITCH,
    heading: RUN,
    help: "Print each event as a line of JSON",
};

pub const LOG: Setting = Setting {
    key: "log",
    flag: "log",
    shape: Shape::Value("FILTER"),
    env: &["BEAMLINK_LOG", "RUST_LOG"],
    default: Some("info"),
    expects: "a log filter such as info or beamlink=debug",
    heading: RUN,
    help: "Filter for the log on stderr",
};

pub const LOG_FORMAT: Setting = Setting {
    key: "log_format",
    flag: "log-format",
    shape: Shape::Value("FORMAT"),
    env: &["BEAMLINK_LOG_FORMAT"],
    default: Some("text"),
    expects: "one of text, json",
    heading: RUN,
    help: "Format of the log: text or json",
};

/// `--json` of a command that asks a peer something.
pub const ANSWER_JSON: Setting = Setting {
    help: "One JSON object on stdout, {\"ok\":true,\"value\":…} or {\"ok\":false,\"error\":{\"kind\":…,\"message\":…}}",
    ..JSON
};

/// `--log` of such a command, which says what goes wrong without a log.
pub const QUIET_LOG: Setting = Setting {
    default: None,
    help: "Also log on stderr, for example beamlink=debug",
    ..LOG
};

/// The settings of a command, in the order of its help. Commands have some groups in common.
pub type Groups = &'static [&'static [&'static Setting]];

/// The settings that say how to reach a node, and which cookie to use.
const FINDING: &[&Setting] = &[
    &VIA,
    &SETTINGS_OF,
    &COOKIE,
    &COOKIE_FILE,
    &EPMD_PORT,
    &PEER_PORT,
];

/// The settings for distribution over TLS.
const CERTIFICATES: &[&Setting] = &[
    &TLS_OPTFILE,
    &TLS_CERT,
    &TLS_KEY,
    &TLS_PASSWORD_FILE,
    &TLS_CA,
    &TLS_VERIFY,
    &TLS_PIN,
];

/// The settings for sending and receiving libcluster's heartbeats.
const HEARTBEATS: &[&Setting] = &[
    &AUTHENTICATED_GOSSIP,
    &GOSSIP_PORT,
    &IF_ADDR,
    &MULTICAST_IF,
    &MULTICAST_ADDR,
    &MULTICAST_TTL,
    &BROADCAST_ONLY,
    &SECRET,
    &SECRET_FILE,
    &NO_SECRET,
];

/// The settings for receiving ReckonDB's gossip.
const RECKON_GOSSIP: &[&Setting] = &[
    &RECKON_SECRET,
    &RECKON_SECRET_FILE,
    &RECKON_PORT,
    &RECKON_MULTICAST_ADDR,
];

/// The settings of a command that visits a peer.
pub const VISIT: Groups = &[FINDING, CERTIFICATES, &[&TIMEOUT, &ANSWER_JSON, &QUIET_LOG]];

/// The settings of a command that asks an EPMD.
pub const ASK_EPMD: Groups = &[&[&VIA, &EPMD_PORT, &TIMEOUT, &ANSWER_JSON]];

/// `--secret` of a command that tries many.
pub const LISTEN_SECRET: Setting = Setting {
    shape: Shape::List("SECRET"),
    help: "Also try this secret; may be repeated. Other users can see a flag in ps",
    ..SECRET
};

/// `--secret-file` of such a command.
pub const LISTEN_SECRET_FILE: Setting = Setting {
    shape: Shape::List("PATH"),
    help: "Also try the secret in this file; may be repeated",
    ..SECRET_FILE
};

/// `--json` of a command that listens.
pub const LISTEN_JSON: Setting = Setting {
    help: "Print a line of JSON for each sender, and one with all of them at the end",
    ..JSON
};

/// The settings of a command that listens for heartbeats.
pub const LISTEN: Groups = &[&[
    &GOSSIP_PORT,
    &MULTICAST_IF,
    &MULTICAST_ADDR,
    &LISTEN_SECRET,
    &LISTEN_SECRET_FILE,
    &COOKIE,
    &COOKIE_FILE,
    &EPMD_PORT,
    &LISTEN_JSON,
]];

/// `--json` of a command that examines a cluster.
pub const DOCTOR_JSON: Setting = Setting {
    help: "One JSON object on stdout: the whole report, or {\"ok\":false,\"error\":{\"kind\":…,\"message\":…}}",
    ..JSON
};

/// The settings of the doctor.
pub const DOCTOR: Groups = &[
    FINDING,
    CERTIFICATES,
    HEARTBEATS,
    &[&DISCOVER],
    RECKON_GOSSIP,
    &[&DOCTOR_JSON],
];

/// The settings of a command that sends one.
pub const HEARTBEAT: Groups = &[HEARTBEATS, &[&COOKIE, &COOKIE_FILE, &ANSWER_JSON]];

/// The settings of an EPMD.
pub const SERVE_EPMD: Groups = &[&[&EPMD_PORT, &EPMD_ADDR, &LOG]];

pub const VIA: Setting = Setting {
    key: "via",
    flag: "via",
    shape: Shape::Value("COMMAND"),
    env: &["BEAMLINK_VIA"],
    default: None,
    expects: "a command",
    heading: "Reaching a node (not for `join`)",
    help: "Go through this command, such as 'ssh db1' or 'kubectl exec -i shop-0 --', and find the \
           node and its cookie there",
};

pub const SETTINGS_OF: Setting = Setting {
    key: "settings_of",
    flag: "settings-of",
    shape: Shape::Value("NODE"),
    env: &["BEAMLINK_SETTINGS_OF"],
    expects: "a node name",
    help: "Use the cookie, certificates and ports of this running node of the host, to reach \
           another node of its cluster",
    ..VIA
};

pub const EVENTS_NODE: Setting = Setting {
    key: "events.node",
    flag: "node",
    shape: Shape::Value("NODE"),
    env: &["BEAMLINK_EVENTS_NODE"],
    default: None,
    expects: PEER.expects,
    heading: "The event store (`beamlink events` only)",
    help: "Any member or gateway [default: ex_esdb on this host, a peer, or a node that gossips]",
};

pub const EVENTS_STORE: Setting = Setting {
    key: "events.store",
    flag: "store",
    shape: Shape::Value("STORE"),
    env: &["BEAMLINK_EVENTS_STORE", "EX_ESDB_STORE_ID"],
    expects: "the name of a store",
    heading: STORE,
    help: "The store for `events` and --backup [default: the only one, and all for --backup]",
    ..EVENTS_NODE
};

/// Returns every setting that a file or a variable can have.
pub fn all() -> impl Iterator<Item = &'static Setting> {
    ALL.concat()
        .into_iter()
        .chain([&VIA, &SETTINGS_OF, &EVENTS_NODE])
}

/// The settings that `join -h` shows. `--help` shows all.
pub const COMMON_OF_JOIN: &[&Setting] = &[
    &NAME,
    &COOKIE,
    &COOKIE_FILE,
    &HIDDEN,
    &NO_GOSSIP,
    &SECRET_FILE,
    &PEER,
    &DISCOVER,
    &BACKUP,
    &HTTP,
    &JSON,
];

/// The settings that `-h` shows for a command that visits a peer.
pub const COMMON_OF_VISIT: &[&Setting] = &[&VIA, &COOKIE, &COOKIE_FILE, &TIMEOUT, &JSON];

/// The settings that `-h` shows for a command that examines a cluster.
pub const COMMON_OF_DOCTOR: &[&Setting] =
    &[&VIA, &COOKIE, &COOKIE_FILE, &SECRET_FILE, &DISCOVER, &JSON];

/// The settings that `-h` shows for a command that hears or sends heartbeats.
pub const COMMON_OF_GOSSIP: &[&Setting] = &[&GOSSIP_PORT, &MULTICAST_ADDR, &SECRET_FILE, &JSON];

/// Every row of `join`, in the order of the help and of `--print-config`.
pub const ALL: Groups = &[
    &[
        &NAME,
        &LONG,
        &COOKIE,
        &COOKIE_FILE,
        &HIDDEN,
        &VISIBLE,
        &FORCE_VISIBLE,
        &NO_PROTECT_EXESDB,
        &NET_TICKTIME,
        &NO_GOSSIP,
    ],
    HEARTBEATS,
    &[&OLD_SECRET_FILE],
    RECKON_GOSSIP,
    &[
        &PEER, &DISCOVER, &EPMD, &EPMD_PORT, &EPMD_ADDR, &DIST_PORT, &PEER_PORT, &DIST_ADDR,
        &STATE_DIR,
    ],
    CERTIFICATES,
    &[&BACKUP, &EVENTS_STORE],
    &[
        &HTTP,
        &READY_WHEN,
        &OTLP,
        &EXIT_WHEN,
        &TIMEOUT,
        &JSON,
        &LOG,
        &LOG_FORMAT,
    ],
];

//! What `deploy/` hands to systemd, Kubernetes, Prometheus and Grafana fits the command as it is: every flag and variable is
//! taken, every path answers, every metric is there.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use beamlink::doctor::Code;
use interop::{Beamlink, BeamlinkOptions, Missing};
use serde_json::Value;
use yaml_rust2::{Yaml, YamlLoader};

const BEAMLINK: &str = env!("CARGO_BIN_EXE_beamlink");

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(file)
}

fn text(file: &str) -> String {
    fs::read_to_string(path(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// What `beamlink join` makes of these arguments and variables, and nothing else.
#[track_caller]
fn config(arguments: &[String], env: &[(String, String)]) -> Value {
    let mut command = Command::new(BEAMLINK);
    command
        .args(["join", "--print-config", "--json"])
        .args(arguments);
    command.env_clear().envs(env.iter().cloned());
    let output = command.output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{arguments:?} {env:?}: {said}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// The values of a key in a unit, one for each line.
fn values<'a>(unit: &'a str, key: &str) -> Vec<&'a str> {
    let line = |line: &'a str| line.strip_prefix(key)?.strip_prefix('=');
    unit.lines().filter_map(line).collect()
}

#[test]
fn the_unit_starts_what_there_is() {
    let unit = text("deploy/systemd/beamlink.service");
    let folder = tempfile::tempdir().unwrap();
    let place = folder.path().to_string_lossy().into_owned();
    for credential in values(&unit, "LoadCredential") {
        let name = credential.split(':').next().unwrap();
        fs::write(folder.path().join(name), "not_so_secret").unwrap();
    }
    let env: Vec<(String, String)> = values(&unit, "Environment")
        .iter()
        .map(|set| set.split_once('=').unwrap())
        .map(|(name, value)| {
            (
                name.to_owned(),
                value
                    .replace("%t/credentials/%n", &place)
                    .replace("%S", &place),
            )
        })
        .collect();
    // A flag would override /etc/beamlink/env.
    assert_eq!(values(&unit, "ExecStart"), ["/usr/local/bin/beamlink join"]);
    let config = config(&[], &env);
    // The manual's firewall opens 9000 to 9100, and node_exporter takes 9100.
    let dist_port = config["dist_port"]["value"].as_u64().unwrap();
    assert!((9000..9100).contains(&dist_port), "{dist_port}");
    let http = config["http"]["value"].as_str().unwrap();
    assert!(text("deploy/prometheus/prometheus.yaml").contains(http));
    assert!(!http.ends_with(":4000"), "Phoenix takes that port");
    let config = config.to_string();
    // All that it sets has been taken.
    for (name, _) in &env {
        assert!(config.contains(name.as_str()), "{name}: {config}");
    }
}

/// Returns the values that the guide gives to beamlink's variables after the word `before`.
fn variables_of_guide(before: &str) -> Vec<(String, String)> {
    let guide = text("docs/guides/operate-exesdb.md");
    let (services, _) = guide.split_once("\n## Alert").unwrap();
    let settings = services.split(before).skip(1);
    let settings = settings.filter_map(|rest| rest.split_whitespace().next()?.split_once('='));
    Vec::from_iter(settings.map(|(name, value)| (name.to_owned(), value.to_owned())))
}

#[test]
fn both_services_of_the_guide_keep_the_backup_where_its_commands_look() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("env");
    fs::write(&file, "RELEASE_COOKIE=not_so_secret\n").unwrap();
    let guide = text("docs/guides/operate-exesdb.md");
    let compared = guide.split("$ beamlink events compare /").skip(1);
    let compared = BTreeSet::from_iter(compared.flat_map(|rest| rest.split(' ').next()));
    for before in [" Environment=", " -e "] {
        let mut env = variables_of_guide(before);
        let place = env.iter_mut().find(|(name, _)| name == "BEAMLINK_ENV_FILE");
        place.unwrap().1 = file.to_string_lossy().into_owned();
        let config = config(&[], &env);
        let backup = config["backup"]["value"].as_str().unwrap();
        assert_eq!(compared, BTreeSet::from([&backup[1..]]), "{before}");
    }
    // The unit may write only to its state directories.
    assert!(guide.contains(" StateDirectory=beamlink-backup\n"));
    assert!(
        compared
            .first()
            .unwrap()
            .starts_with("var/lib/beamlink-backup/")
    );
}

#[test]
#[ignore = "system"]
fn the_package_names_the_old_ports_only_when_it_upgrades_a_version_that_had_them() {
    for (old, is_told) in [("0.1.12-1", true), ("", false), ("0.2.0-1", false)] {
        let mut script = Command::new("sh");
        // The function keeps the script from reloading this host's systemd.
        script.args(["-c", r#"systemctl() { :; }; . "$0""#]);
        script.arg(path("deploy/debian/postinst"));
        let output = script.args(["configure", old]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let lines = "\nBEAMLINK_HTTP=127.0.0.1:4000\nBEAMLINK_DIST_PORT=9100\n";
        let said = String::from_utf8_lossy(&output.stdout);
        assert_eq!(said.contains(lines), is_told, "{old}: {output:?}");
    }
}

#[test]
#[ignore = "system"]
fn systemd_finds_no_fault_in_the_units() {
    if Command::new("systemd-analyze")
        .arg("--version")
        .output()
        .is_err()
    {
        return Missing("no systemd-analyze".to_owned()).skip();
    }
    let folder = tempfile::tempdir().unwrap();
    let files = ["beamlink.service", "beamlink-epmd.service"].map(|name| {
        let unit = text(&format!("deploy/systemd/{name}"));
        let file = folder.path().join(name);
        let unit = unit.replace("/usr/local/bin/beamlink", &format!("'{BEAMLINK}'"));
        fs::write(&file, unit).unwrap();
        file
    });
    let analyze = |arguments: &[&str]| {
        let output = Command::new("systemd-analyze")
            .args(arguments)
            .args(&files)
            .output()
            .unwrap();
        let said = [output.stdout, output.stderr].concat();
        (
            output.status.success(),
            String::from_utf8_lossy(&said).into_owned(),
        )
    };
    assert_eq!(analyze(&["verify"]), (true, String::new()));
    // From 0 to 100; 13 of which are the network.
    let (good, said) = analyze(&["security", "--offline=yes", "--no-pager", "--threshold=15"]);
    assert!(good, "{said}");
}

fn strings(list: &Yaml) -> Vec<String> {
    let list = list.as_vec().unwrap();
    list.iter()
        .map(|item| item.as_str().unwrap().to_owned())
        .collect()
}

/// The documents of the manifest for Kubernetes.
struct Manifest(Vec<Yaml>);

impl Manifest {
    fn load() -> Manifest {
        Manifest(YamlLoader::load_from_str(&text("deploy/kubernetes/beamlink.yaml")).unwrap())
    }

    #[track_caller]
    fn kind(&self, wanted: &str) -> &Yaml {
        let mut documents = self.0.iter();
        let found = documents.find(|document| document["kind"].as_str() == Some(wanted));
        found.unwrap_or_else(|| panic!("no {wanted}"))
    }

    fn pod(&self) -> &Yaml {
        &self.kind("StatefulSet")["spec"]["template"]
    }
}

#[test]
fn the_manifest_lets_the_pod_list_endpoints_and_nothing_else() {
    let manifest = Manifest::load();
    let account = &manifest.kind("ServiceAccount")["metadata"]["name"];
    let pod = &manifest.pod()["spec"];
    assert_eq!(&pod["serviceAccountName"], account);
    assert_eq!(pod["automountServiceAccountToken"].as_bool(), Some(true));
    let (role, binding) = (manifest.kind("Role"), manifest.kind("RoleBinding"));
    assert_eq!(binding["roleRef"]["name"], role["metadata"]["name"]);
    assert_eq!(&binding["subjects"][0]["name"], account);
    let rules = role["rules"].as_vec().unwrap();
    let granted =
        |rule: &Yaml| ["apiGroups", "resources", "verbs"].map(|key| strings(&rule[key]).join(","));
    let wanted = [
        ["discovery.k8s.io", "endpointslices", "list"],
        ["", "endpoints", "list"],
    ];
    assert_eq!(Vec::from_iter(rules.iter().map(granted)), wanted);
}

/// The nodes of the application take every pod behind their service for one of them.
#[test]
fn the_manifest_keeps_beamlink_out_of_the_application_s_service() {
    let manifest = Manifest::load();
    let arguments = strings(&manifest.pod()["spec"]["containers"][0]["args"]);
    let selector = arguments
        .iter()
        .find_map(|argument| argument.strip_prefix("--discover=kubernetes="));
    let (name, value) = selector.unwrap().split_once('=').unwrap();
    for own in [manifest.pod(), manifest.kind("Service")] {
        assert!(own["metadata"]["labels"][name].is_badvalue(), "{own:?}");
    }
    // The policy lets in the same nodes.
    let from = &manifest.kind("NetworkPolicy")["spec"]["ingress"][0]["from"][0];
    let admitted = &from["podSelector"]["matchLabels"][name];
    assert_eq!(admitted.as_str(), Some(value));
}

#[test]
fn the_manifest_starts_what_there_is() {
    let manifest = Manifest::load();
    let kind = |wanted| manifest.kind(wanted);
    let (service, set) = (kind("Service"), kind("StatefulSet"));
    let pod = &set["spec"]["template"];
    assert_eq!(service["spec"]["clusterIP"].as_str(), Some("None"));
    // Variables such as EX_ESDB_CLUSTER_PORT=tcp://… are for nobody here.
    assert_eq!(pod["spec"]["enableServiceLinks"].as_bool(), Some(false));
    assert_eq!(set["spec"]["serviceName"], service["metadata"]["name"]);
    assert_eq!(service["spec"]["selector"], pod["metadata"]["labels"]);
    assert_eq!(
        set["spec"]["selector"]["matchLabels"],
        pod["metadata"]["labels"]
    );
    assert_eq!(
        kind("NetworkPolicy")["spec"]["podSelector"]["matchLabels"],
        pod["metadata"]["labels"]
    );

    let container = &pod["spec"]["containers"][0];
    let image = concat!("beamlink:", env!("CARGO_PKG_VERSION"));
    assert_eq!(container["image"].as_str(), Some(image));
    let folder = tempfile::tempdir().unwrap();
    let cookie = folder.path().join("cookie");
    fs::write(&cookie, "not_so_secret").unwrap();
    let arguments: Vec<String> = strings(&container["args"])
        .iter()
        .map(|argument| {
            argument
                .replace("$(POD_NAME)", "beamlink-0")
                .replace("$(POD_NAMESPACE)", "default")
        })
        .map(|argument| argument.replace("/secrets/cookie", &cookie.to_string_lossy()))
        .collect();
    assert_eq!(arguments[0], "join");
    let config = config(&arguments[1..], &[]).to_string();
    for said in [
        "zz_maint_beamlink@beamlink-0.beamlink.default.svc.cluster.local",
        "beam-cluster=app",
    ] {
        assert!(config.contains(said), "{said}: {config}");
    }

    let ports = |list: &Yaml, key: &str| {
        let ports = list.as_vec().unwrap().iter();
        let ports = ports.map(|port| (port["name"].clone(), port[key].as_i64().unwrap()));
        ports.collect::<BTreeSet<_>>()
    };
    let opened = ports(&container["ports"], "containerPort");
    assert_eq!(opened, ports(&service["spec"]["ports"], "port"));
    for (name, flag) in [("dist", "--dist-port="), ("http", "--http=0.0.0.0:")] {
        let given = arguments
            .iter()
            .find_map(|argument| argument.strip_prefix(flag));
        let port: i64 = given.unwrap().parse().unwrap();
        assert!(opened.contains(&(Yaml::from_str(name), port)), "{name}");
    }
    let node = Node::start();
    for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
        let path = container[probe]["httpGet"]["path"].as_str().unwrap();
        assert_ne!(node.get(path), "", "{probe}");
    }
}

/// A node that runs alone, and what it serves.
struct Node {
    _node: Beamlink,
    _backup: tempfile::TempDir,
    http: u16,
}

impl Node {
    fn start() -> Node {
        let (http, epmd, gossip) = (interop::tcp(), interop::tcp(), interop::udp());
        let backup = tempfile::tempdir().unwrap();
        let options = BeamlinkOptions::new(BEAMLINK)
            .args(&["--backup", backup.path().to_str().unwrap()])
            .args(&[
                "--http",
                &http.to_string(),
                "--epmd-port",
                &epmd.to_string(),
            ])
            .args(&[
                "--gossip-port",
                &gossip.to_string(),
                "--multicast-addr",
                "127.255.255.255",
            ])
            .args(&["--if-addr", "127.0.0.1", "--cookie", "deploy"]);
        let node = Beamlink::start(options);
        node.wait_event(Duration::from_secs(30), |event| event["event"] == "ready");
        Node {
            _node: node,
            _backup: backup,
            http,
        }
    }

    /// The body at `path`, which must be there.
    #[track_caller]
    fn get(&self, path: &str) -> String {
        let url = format!("http://127.0.0.1:{}{path}", self.http);
        let output = Command::new(BEAMLINK)
            .args(["health", &url, "--timeout", "20"])
            .output();
        let output = output.unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{url}: {said}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }
}

/// The expressions of the board.
fn board() -> Vec<String> {
    let board: Value = serde_json::from_str(&text("deploy/grafana/beamlink.json")).unwrap();
    let panels = board["panels"].as_array().unwrap();
    let targets = panels
        .iter()
        .flat_map(|panel| panel["targets"].as_array().unwrap());
    targets
        .map(|target| target["expr"].as_str().unwrap().to_owned())
        .collect()
}

/// The expressions of the alerts.
fn alerts() -> Vec<String> {
    let rules = YamlLoader::load_from_str(&text("deploy/prometheus/beamlink-rules.yaml")).unwrap();
    let rules = rules[0]["groups"][0]["rules"].as_vec().unwrap().iter();
    rules
        .map(|rule| rule["expr"].as_str().unwrap().to_owned())
        .collect()
}

/// The metrics that a PromQL expression reads: names that call no function, outside of labels and ranges.
fn metrics(expression: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let (mut depth, mut name) = (0, String::new());
    for c in expression.replace("by (", "by(").chars().chain([' ']) {
        match c {
            '{' | '[' => depth += 1,
            '}' | ']' => depth -= 1,
            _ => {}
        }
        if depth == 0 && (c == '_' || c.is_ascii_alphanumeric()) {
            name.push(c);
            continue;
        }
        // Only ours have an underscore, and a function is followed by what it takes.
        let ended = std::mem::take(&mut name);
        if ended.contains('_') && c != '(' {
            found.insert(ended);
        }
    }
    found
}

/// `label="value"` for each value of a label that an expression asks for by name.
fn labels(expression: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let inside = expression
        .split('{')
        .skip(1)
        .filter_map(|rest| rest.split('}').next());
    for matcher in inside.flat_map(|inside| inside.split(',')) {
        let (label, values) = matcher.split_once('=').unwrap();
        let values = values.trim_start_matches('~').trim_matches('"');
        let values = values.split('|').filter(|value| !value.starts_with('$'));
        found.extend(values.map(|value| format!("{label}=\"{value}\"")));
    }
    found
}

#[test]
fn the_board_and_the_alerts_read_metrics_that_are_there() {
    let node = Node::start();
    let page = node.get("/metrics") + &node.get("/metrics/cluster");
    let kinds = page.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    let kinds: Vec<(&str, &str)> = kinds.map(|line| line.split_once(' ').unwrap()).collect();
    let there: BTreeSet<String> = kinds
        .iter()
        .flat_map(|(name, kind)| match *kind {
            "histogram" => ["_bucket", "_sum", "_count"]
                .map(|end| format!("{name}{end}"))
                .to_vec(),
            _ => vec![(*name).to_owned()],
        })
        .collect();
    let rules = text("deploy/prometheus/beamlink-rules.yaml");
    let expressions = [board(), alerts()].concat();
    assert!(expressions.len() > 20, "{expressions:?}");
    for expression in &expressions {
        let read = metrics(expression);
        assert!(!read.is_empty(), "{expression}");
        let absent: Vec<&String> = read.difference(&there).collect();
        assert!(
            absent.is_empty(),
            "{expression} reads {absent:?}, of {there:?}"
        );
        for label in labels(expression) {
            let (name, value) = label.split_once('=').unwrap();
            let value = value.trim_matches('"');
            let is_there = match name {
                // A finding has a series only while it lasts.
                "code" => Code::named(value).is_some(),
                "alertname" => rules.contains(&format!("- alert: {value}\n")),
                _ => page.contains(&label),
            };
            assert!(is_there, "{expression}: nothing has {label}");
        }
    }
}

#[test]
#[ignore = "system"]
fn prometheus_finds_no_fault_in_the_alerts() {
    for (what, file) in [
        (["check", "config"], "prometheus.yaml"),
        (["check", "rules"], "beamlink-rules.yaml"),
        (["test", "rules"], "beamlink-rules.test.yaml"),
    ] {
        let mut promtool = Command::new("promtool");
        promtool.args(what);
        match promtool.arg(path("deploy/prometheus").join(file)).output() {
            Ok(output) => assert!(output.status.success(), "{output:?}"),
            Err(error) => Missing(format!("promtool: {error}")).skip(),
        }
    }
}

#[test]
fn the_stack_s_variables_configure_beamlink() {
    let file = path("interop/ex-esdb/.env.cluster");
    let arguments = ["--env-file".to_owned(), file.to_string_lossy().into_owned()];
    let config = config(&arguments, &[]).to_string();
    for said in [
        "255.255.255.255",
        "45892",
        "RELEASE_COOKIE",
        "EX_ESDB_CLUSTER_SECRET",
    ] {
        assert!(config.contains(said), "{said}: {config}");
    }
    for secret in ["reg_greenhouse_clique", "dev_cluster_secret_2025"] {
        assert!(!config.contains(secret), "{config}");
    }
}

/// Says of a node whether a health check (the first argument) takes it for healthy: as it boots, with each application of
/// ExESDB, and with the fixture.
const STATES: &str = r#"
[check] = System.argv()
# Each application that stops would log a line, before or after the result.
Logger.configure(level: :none)
healthy = fn -> try do Code.eval_string(check) && true rescue MatchError -> false end end
nothing = healthy.()
applications = for name <- [:ex_esdb, :reg_gh, :ex_esdb_gater] do
  :ok = :application.load({:application, name, vsn: '0', modules: [], registered: [], applications: []})
  :ok = :application.start(name)
  started = healthy.()
  :ok = :application.stop(name)
  started
end
Process.register(self(), :fixture)
IO.inspect([nothing | applications] ++ [healthy.()])
"#;

#[test]
fn the_stack_s_health_check_knows_the_fixture_and_exesdb() {
    if let Err(missing) = interop::installed("elixir") {
        return missing.skip();
    }
    let services = [
        (
            "ex-esdb-cluster.yaml",
            "ex-esdb0",
            include_str!("health_states.exs"),
            "[false, false, true, true]",
        ),
        (
            "ex-esdb-gater.yaml",
            "ex-esdb-gater",
            STATES,
            "[false, true, true, true, true]",
        ),
    ];
    for (file, service, states, expected) in services {
        let yaml =
            &YamlLoader::load_from_str(&text(&format!("interop/ex-esdb/{file}"))).unwrap()[0];
        let node = &yaml["services"][service];
        // What it shares with its like stands behind a `<<`.
        let checked = [&node["healthcheck"], &node["<<"]["healthcheck"]];
        let check = checked.iter().find_map(|check| check["test"].as_vec());
        let check = check.unwrap().last().unwrap().as_str().unwrap();
        // `${VARIABLE:-the default}`
        let check = check.split_once(":-").unwrap().1.strip_suffix('}').unwrap();
        let arguments = ["-e", states, "--", check];
        let output = Command::new("elixir").args(arguments).output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout);
        assert_eq!(said.trim_end(), expected, "{output:?}");
    }
}

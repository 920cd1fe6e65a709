//! The ways to look for nodes: `--discover`, and the variables by which Elixir applications say the same.

// Some options are used only by the DNS or Kubernetes strategies, so they are unused in a build
// without those features.
#![cfg_attr(not(all(feature = "dns", feature = "kubernetes")), allow(unused))]

use std::fmt;
use std::time::Duration;

#[cfg(feature = "dns")]
use crate::discovery::{Dns, Srv};
use crate::discovery::{Hosts, Reckon, Wanted};
#[cfg(feature = "kubernetes")]
use crate::discovery::{Kubernetes, KubernetesMode};

use super::error::{Problem, SettingsError};
use super::origin::Origin;
use super::resolve::{self, Resolver};
use super::source::Found;
use super::table::{self, Setting};
use crate::NodeName;

/// The variable from which a newly generated Phoenix application configures `dns_cluster`.
const DNS_CLUSTER_QUERY: &str = "DNS_CLUSTER_QUERY";

/// A way to look for nodes, besides gossip.
#[derive(Debug, Clone)]
pub struct Discover {
    /// The strategy as the user would write it after `--discover`.
    text: String,
    pub way: Way,
}

#[derive(Debug, Clone)]
pub enum Way {
    /// This is the default, unless `--no-gossip` is given.
    Gossip,
    /// With the settings below `reckon`.
    Reckon,
    #[cfg(feature = "dns")]
    Dns(Dns),
    #[cfg(feature = "dns")]
    Srv(Srv),
    Hosts(Hosts),
    /// With its mode.
    #[cfg(feature = "kubernetes")]
    Kubernetes(Kubernetes, KubernetesMode),
}

/// What stands behind the `@` in the names of nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostForm {
    Address,
    FullName,
}

impl Discover {
    /// The form of the names that are found, if the strategy decides it.
    pub fn host_form(&self) -> Option<HostForm> {
        match &self.way {
            #[cfg(feature = "dns")]
            Way::Dns(_) => Some(HostForm::Address),
            #[cfg(feature = "dns")]
            Way::Srv(_) => Some(HostForm::FullName),
            #[cfg(feature = "kubernetes")]
            Way::Kubernetes(_, KubernetesMode::Dns | KubernetesMode::Hostname) => {
                Some(HostForm::FullName)
            }
            #[cfg(feature = "kubernetes")]
            Way::Kubernetes(..) => Some(HostForm::Address),
            Way::Gossip | Way::Reckon | Way::Hosts(_) => None,
        }
    }

    /// Returns the strategy, if it lists nodes.
    pub fn strategy(&self) -> Option<Wanted> {
        Some(match &self.way {
            Way::Gossip | Way::Reckon => return None,
            #[cfg(feature = "dns")]
            Way::Dns(dns) => Wanted::new(dns.clone()),
            #[cfg(feature = "dns")]
            Way::Srv(srv) => Wanted::new(srv.clone()),
            Way::Hosts(hosts) => Wanted::new(hosts.clone()),
            #[cfg(feature = "kubernetes")]
            Way::Kubernetes(kubernetes, _) => Wanted::new(kubernetes.clone()),
        })
    }
}

/// The variable `RELEASE_NODE`, which has the node name of the Elixir release on this host.
static RELEASE_NODE: Setting = Setting {
    key: "",
    flag: "",
    env: &["RELEASE_NODE"],
    ..table::NAME
};

impl fmt::Display for Discover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Resolver<'_> {
    /// Returns the part before the `@` in the name of the release on this host, if that is set.
    fn basename(&mut self) -> Result<Option<String>, SettingsError> {
        let found = self.find(&RELEASE_NODE)?;
        let name = found.as_ref().and_then(|it| it.text().split('@').next());
        let is_valid = |name: &&str| NodeName::new(&format!("{name}@host")).is_ok();
        Ok(name.filter(is_valid).map(str::to_owned))
    }

    /// Returns the ways to look for nodes, and the settings of ReckonDB's gossip, if that is one of them.
    ///
    /// Nodes at a `peer_port` have no EPMD, and are most likely called as the release on this host.
    pub fn discover(
        &mut self,
        peer_port: Option<u16>,
    ) -> Result<(Vec<Discover>, Option<Reckon>), SettingsError> {
        let basename = match peer_port {
            Some(_) => self.basename()?,
            None => None,
        };
        let ways = self.ways(basename.as_deref())?;
        let wants_reckon = ways.iter().any(|by| matches!(by.way, Way::Reckon));
        let reckon = self.reckon(wants_reckon)?;
        Ok((ways, reckon))
    }

    fn ways(&mut self, basename: Option<&str>) -> Result<Vec<Discover>, SettingsError> {
        let setting = &table::DISCOVER;
        let read = |found: &Found| {
            let texts = found.texts.iter().flatten();
            if found.origin.variable() == Some(DNS_CLUSTER_QUERY) {
                let names = texts.flat_map(|text| text.split(is_between_names));
                let names = names.filter(|name| !name.is_empty());
                return names
                    .map(|name| parse(&format!("dns={name}"), basename))
                    .collect();
            }
            // Split only at `;`, because a Kubernetes selector may contain spaces and commas, as in
            // `tier in (web, api)`.
            let words = texts.flat_map(|text| text.split(';')).map(str::trim);
            let words = words.filter(|word| !word.is_empty());
            words.map(|word| parse(word, basename)).collect()
        };
        let Some((ways, found)) = self.first::<Vec<Discover>>(setting, read)? else {
            self.report.note(setting, &[(); 0], Origin::Default);
            return Ok(Vec::new());
        };
        let shown: Vec<&str> = ways.iter().map(|way| way.text.as_str()).collect();
        self.report.note(setting, &shown, found.origin);
        Ok(ways)
    }
}

fn is_between_names(c: char) -> bool {
    c == ',' || c.is_whitespace()
}

/// Reads `KIND[=VALUE[,OPTION=VALUE…]]`.
fn parse(text: &str, basename: Option<&str>) -> Result<Discover, Problem> {
    let (kind, rest) = text.split_once('=').unwrap_or((text, ""));
    let options = Options::read(rest, kind == "kubernetes")?;
    let basename = options.basename.or(basename);
    let one = || match options.values[..] {
        [name] => Ok(name),
        _ => Err(bad(text)),
    };
    let way = match kind {
        "gossip" if rest.is_empty() => Way::Gossip,
        "reckon" if rest.is_empty() => Way::Reckon,
        #[cfg(feature = "dns")]
        "dns" => {
            options.allow(kind, &["basename", "every"])?;
            let dns = with(Dns::new(one()?), basename, Dns::basename);
            Way::Dns(with(dns, options.every, Dns::every))
        }
        #[cfg(feature = "dns")]
        "srv" => {
            options.allow(kind, &["basename", "every"])?;
            let srv = with(Srv::new(one()?), basename, Srv::basename);
            Way::Srv(with(srv, options.every, Srv::every))
        }
        "hosts" => {
            options.allow(kind, &["every"])?;
            let hosts = match options.values[..] {
                [] | [".hosts.erlang"] => Hosts::from_file(),
                _ => Hosts::new(options.values.iter().copied()),
            };
            Way::Hosts(with(hosts, options.every, Hosts::every))
        }
        #[cfg(feature = "kubernetes")]
        "kubernetes" if !options.values.is_empty() => {
            let mode = options.mode.map_or(Ok(KubernetesMode::default()), mode)?;
            let kubernetes = Kubernetes::new(&options.values.join(",")).mode(mode);
            let kubernetes = with(kubernetes, basename, Kubernetes::basename);
            let kubernetes = with(kubernetes, options.namespace, Kubernetes::namespace);
            let kubernetes = with(kubernetes, options.service, Kubernetes::service);
            let kubernetes = with(kubernetes, options.domain, Kubernetes::cluster_domain);
            Way::Kubernetes(with(kubernetes, options.every, Kubernetes::every), mode)
        }
        #[cfg(not(feature = "dns"))]
        "dns" | "srv" => return Err(Problem::Feature("dns")),
        #[cfg(not(feature = "kubernetes"))]
        "kubernetes" => return Err(Problem::Feature("kubernetes")),
        _ => return Err(bad(text)),
    };
    Ok(Discover {
        text: text.to_owned(),
        way,
    })
}

/// Sets an option of a strategy, if it was given.
fn with<S, V>(strategy: S, value: Option<V>, set: impl FnOnce(S, V) -> S) -> S {
    match value {
        Some(value) => set(strategy, value),
        None => strategy,
    }
}

#[cfg(feature = "kubernetes")]
fn mode(text: &str) -> Result<KubernetesMode, Problem> {
    text.parse().map_err(|_| Problem::Text {
        text: format!("mode={text}"),
        expects: "one of ip, dns, hostname, pods; \
                  to select by a label named mode, write mode==VALUE",
    })
}

fn bad(text: &str) -> Problem {
    resolve::bad_text(&table::DISCOVER, text)
}

/// The comma-separated values and options after `KIND=` in an argument of `--discover`.
#[derive(Default)]
struct Options<'a> {
    /// Everything that is not an option.
    values: Vec<&'a str>,
    basename: Option<&'a str>,
    every: Option<Duration>,
    mode: Option<&'a str>,
    namespace: Option<&'a str>,
    service: Option<&'a str>,
    domain: Option<&'a str>,
    names: Vec<&'a str>,
}

impl<'a> Options<'a> {
    /// Parses the comma-separated words of `text`. In a Kubernetes selector (`is_selector`), a word
    /// that is not a known option is a label, as in `app=web,tier=backend`. A word with `==`, which
    /// Kubernetes reads as `=`, is always a label. `service=…` is a label too, unless
    /// `mode=hostname` is given, which needs that option.
    fn read(text: &'a str, is_selector: bool) -> Result<Options<'a>, Problem> {
        let mut options = Options::default();
        let words = text.split(',').filter(|word| !word.is_empty());
        let has_service = words.clone().any(|word| word == "mode=hostname");
        for word in words {
            let (name, value) = match word.split_once('=') {
                Some((_, value)) if is_selector && value.starts_with('=') => ("", value),
                Some(("service", value)) if is_selector && !has_service => ("", value),
                Some(option) => option,
                None => {
                    options.values.push(word);
                    continue;
                }
            };
            match name {
                "basename" => options.basename = Some(value),
                "every" => {
                    let seconds = resolve::seconds(value).ok_or_else(|| Problem::Text {
                        text: word.to_owned(),
                        expects: "a duration above 0 such as every=5s",
                    })?;
                    options.every = Some(Duration::from_secs_f64(seconds));
                }
                "mode" => options.mode = Some(value),
                "namespace" => options.namespace = Some(value),
                "service" => options.service = Some(value),
                "cluster-domain" => options.domain = Some(value),
                _ if is_selector => {
                    options.values.push(word);
                    continue;
                }
                _ => {
                    return Err(Problem::Text {
                        text: word.to_owned(),
                        expects: "an option: basename=NAME or every=TIME",
                    });
                }
            }
            options.names.push(name);
        }
        // If `service=…` was taken as an option and no label is left, use it as the label instead,
        // because a selector cannot be empty.
        if is_selector && options.values.is_empty() && options.service.take().is_some() {
            let label = text.split(',').filter(|word| word.starts_with("service="));
            options.values.extend(label);
        }
        Ok(options)
    }

    fn allow(&self, kind: &str, known: &[&str]) -> Result<(), Problem> {
        match self.names.iter().find(|name| !known.contains(name)) {
            Some(name) => Err(Problem::Option {
                name: (*name).to_owned(),
                kind: kind.to_owned(),
                known: known.join(", "),
            }),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
#[cfg(all(feature = "dns", feature = "kubernetes"))]
mod tests {
    use super::*;

    fn shown(text: &str) -> String {
        match parse(text, None) {
            Ok(discover) => format!("{:?}", discover.way),
            Err(problem) => problem.to_string(),
        }
    }

    #[test]
    fn each_way_is_read_with_its_options() {
        let same = |text: &str, way: Way| assert_eq!(shown(text), format!("{way:?}"), "{text}");
        let second = Duration::from_secs(1);
        same("gossip", Way::Gossip);
        same("reckon", Way::Reckon);
        same("dns=app.internal", Way::Dns(Dns::new("app.internal")));
        same(
            "dns=app.internal,every=1s,basename=app",
            Way::Dns(Dns::new("app.internal").basename("app").every(second)),
        );
        same(
            "srv=app.local,basename=app",
            Way::Srv(Srv::new("app.local").basename("app")),
        );
        same("hosts=a,b", Way::Hosts(Hosts::new(["a", "b"])));
        same("hosts", Way::Hosts(Hosts::from_file()));
        same(
            "kubernetes=app=web,tier=backend,mode=pods,namespace=prod",
            Way::Kubernetes(
                Kubernetes::new("app=web,tier=backend")
                    .mode(KubernetesMode::Pods)
                    .namespace("prod"),
                KubernetesMode::Pods,
            ),
        );
    }

    #[test]
    fn labels_may_have_the_names_of_options() {
        let hostname = |selector| Kubernetes::new(selector).mode(KubernetesMode::Hostname);
        for (text, expected) in [
            ("service=shop", Kubernetes::new("service=shop")),
            (
                "app=web,service=shop",
                Kubernetes::new("app=web,service=shop"),
            ),
            (
                "mode==prod,namespace==a",
                Kubernetes::new("mode==prod,namespace==a"),
            ),
            ("service=shop,mode=hostname", hostname("service=shop")),
            (
                "app=web,service=app,mode=hostname",
                hostname("app=web").service("app"),
            ),
            (
                "a=b,cluster-domain=k8s",
                Kubernetes::new("a=b").cluster_domain("k8s"),
            ),
        ] {
            let found = shown(&format!("kubernetes={text}"));
            assert!(found.contains(&format!("{expected:?}")), "{text}: {found}");
        }
    }

    #[test]
    fn a_slip_is_named() {
        for (text, part) in [
            ("", "kubernetes=SELECTOR"),
            ("dns", "dns=NAME"),
            ("dns=a,b", "dns=NAME"),
            ("consul=app", "dns=NAME"),
            ("gossip=1", "dns=NAME"),
            ("dns=app,base=x", "basename=NAME"),
            ("dns=app,mode=ip", "not an option of dns"),
            ("dns=app,every=often", "every=5s"),
            ("kubernetes=app=web,mode=fast", "hostname"),
            ("kubernetes=", "kubernetes=SELECTOR"),
        ] {
            assert!(shown(text).contains(part), "{text}: {}", shown(text));
        }
    }
}

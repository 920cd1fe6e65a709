//! The parts of a route with their origins, for `beamlink config NODE` and for errors.

use beamlink::epmd::DEFAULT_PORT;
use beamlink_wire::host::Plan;

use super::error::SettingsError;
use super::flags::Flags;
use super::origin::Origin;
use super::report::Report;
use super::resolve::{self, Resolver};
use super::source::Surroundings;
use super::table;

const ARGUMENT: Origin = Origin::Argument("NODE");

/// The parts of the route to a node that could be determined, with their origins.
pub(crate) struct RouteReport {
    pub(crate) report: Report,
    /// Why the cookie or the certificates are missing from the report.
    pub(crate) error: Option<SettingsError>,
    pub(crate) warnings: Vec<String>,
}

/// Returns the route that a command would take to `node`.
///
/// # Errors
/// Fails if a setting is invalid, or if it is unclear which node is meant.
pub(crate) fn route_report(
    node: &str,
    flags: &Flags,
    surroundings: &Surroundings,
) -> Result<RouteReport, SettingsError> {
    let mut from = Resolver::new(flags, surroundings)?;
    let timeout = from.optional(&table::TIMEOUT, resolve::seconds)?;
    let via = from.via(timeout.map(std::time::Duration::from_secs_f64))?;
    let plan = from.plan(node, ARGUMENT)?;
    let error = from.route(&plan).err();
    let (key, port, port_origin) = from.port_of(&plan);
    let mut report = Report(std::mem::take(&mut from.report)).only(&[
        &table::COOKIE,
        &table::TLS_OPTFILE,
        &table::TLS_CERT,
        &table::TLS_KEY,
        &table::TLS_CA,
        &table::TLS_VERIFY,
        &table::TLS_PIN,
    ]);
    let local = plan.local.as_ref().map(|it| Origin::Node(it.name.clone()));
    let found = |is_found: bool| local.clone().filter(|_| is_found).unwrap_or(ARGUMENT);
    let name = plan.node();
    report.0.add(
        "node",
        &name.as_str(),
        found(node == "." || name != plan.peer.node),
    );
    let mut accepts = plan.name_match().describe(&name);
    if let Some(required) = &plan.required_name {
        accepts += &format!("; to run code or send, only {required}");
    }
    report.0.add("accepts", &accepts, found(true));
    let (first, second) = plan.hosts();
    let second = second.filter(|host| *host != first);
    let hosts: Vec<_> = [&*first].into_iter().chain(second.as_deref()).collect();
    report.0.add("hosts", &hosts, found(second.is_some()));
    report.0.add(key, &port, port_origin);
    if let (Some(via), Some(found)) = (via, from.sources.find(&table::VIA).next()) {
        report
            .0
            .add("via", &via.shown().unwrap_or("(hidden)"), found.origin);
    }
    Ok(RouteReport {
        report,
        error,
        warnings: from.0.warnings,
    })
}

impl Resolver<'_> {
    /// Returns the port that `plan` dials first, which is the node's own or that of EPMD. With it
    /// come the name of its row in the report, and its origin.
    pub(super) fn port_of(&self, plan: &Plan) -> (&'static str, u16, Origin) {
        let (setting, port) = match (plan.peer.port, plan.peer_port) {
            (Some(port), _) => return ("port", port, ARGUMENT),
            (None, Some(port)) => (&table::PEER_PORT, port),
            (None, None) => (&table::EPMD_PORT, plan.epmd_port),
        };
        let origin = match (self.origin(setting), &plan.model) {
            (Origin::Default, Some(model)) if plan.peer_port.is_some() || port != DEFAULT_PORT => {
                Origin::Node(model.name.clone())
            }
            (origin, _) => origin,
        };
        (setting.key, port, origin)
    }
}

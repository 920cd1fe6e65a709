//! Starts BEAMs and nodes of the library that use TLS, with certificates of one authority.

use std::path::Path;
use std::time::Duration;

use beamlink::cluster::MembershipConfig;
use beamlink::tls::{Tls, TlsOptions};
use beamlink::{Node, NodeName};
use interop::{BeamNode, Certificates, Missing, Otp};

use crate::harness::{Loopback, extends};

pub(crate) const COOKIE: &str = "tls";
pub(crate) const LIMIT: Duration = Duration::from_secs(20);
pub(crate) const OWN: &str = "zz_maint_rust@localhost";
pub(crate) const PEER: &str = "tls_peer@localhost";

pub(crate) struct TlsHost {
    pub(crate) certificates: Certificates,
    host: Loopback,
}
extends!(TlsHost, host: Loopback);

impl TlsHost {
    pub(crate) fn new(otp: &Otp) -> Result<TlsHost, Missing> {
        Ok(TlsHost {
            certificates: Certificates::new()?,
            host: Loopback::new(otp, COOKIE, LIMIT)?,
        })
    }

    /// Starts a BEAM on `localhost` whose options for TLS are in `optfile`. `proto_dist` is `inet_tls` or `inet6_tls`.
    pub(crate) fn beam(&self, proto_dist: &str, optfile: &Path) -> BeamNode {
        let options = self.beam_options(PEER);
        let optfile = optfile.display();
        let flags = format!("-proto_dist {proto_dist} -ssl_dist_optfile {optfile}");
        // Choose a port that is free on all addresses. The kernel may give a BEAM on `::1` the port
        // that another test's node has on `127.0.0.1`, and `localhost` would then lead there.
        let port = interop::tcp();
        let port = format!("-kernel inet_dist_listen_min {port} inet_dist_listen_max {port}");
        BeamNode::start(options.erl(&flags).erl(&port)).unwrap()
    }

    /// Starts a BEAM that verifies chain and host, and has `more` options in both roles.
    pub(crate) fn strict_beam(&self, proto_dist: &str, more: &str) -> Result<BeamNode, Missing> {
        let own = self.certificates.host("localhost")?;
        let verify = format!("{{verify, verify_peer}}{more}");
        let optfile = self.certificates.optfile("app", &own, &verify, &verify)?;
        Ok(self.beam(proto_dist, &optfile))
    }

    /// The settings of our node: a certificate for `localhost`, and the authority of all others.
    pub(crate) fn options(&self) -> TlsOptions {
        let own = self.certificates.host("localhost").unwrap();
        TlsOptions::new()
            .certfile(own.certfile)
            .keyfile(own.keyfile)
            .cacertfile(self.certificates.cacertfile())
    }

    /// Returns the value of `future` if it comes in time.
    pub(crate) fn within<T>(
        &self,
        limit: Duration,
        future: impl Future<Output = Option<T>>,
    ) -> Option<T> {
        let limited = async { tokio::time::timeout(limit, future).await };
        self.tokio.block_on(limited).ok().flatten()
    }

    /// Starts our node. It looks for a lost peer again after half a second.
    pub(crate) fn node(&self, tls: Tls) -> Node {
        let short = Duration::from_millis(500);
        let membership = MembershipConfig {
            guard: short,
            spread: short,
            ..MembershipConfig::default()
        };
        let builder = self.builder(OWN).membership(membership).tls(tls);
        self.tokio.block_on(builder.start()).unwrap()
    }
}

pub(crate) fn peer() -> NodeName {
    PEER.parse().unwrap()
}

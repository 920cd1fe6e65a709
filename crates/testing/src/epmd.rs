//! A private EPMD on loopback. It has a thread of its own, so it answers while a test blocks.

use std::net::Ipv4Addr;

use beamlink_node::Error;
use beamlink_wire::epmd::{EpmdServer, ServerSettings};
use tokio::sync::oneshot;

/// Stops when it is dropped.
#[derive(Debug)]
pub(crate) struct Epmd {
    pub(crate) port: u16,
    _alive: oneshot::Sender<()>,
}

impl Epmd {
    pub(crate) async fn start() -> Result<Epmd, Error> {
        let (alive, dropped) = oneshot::channel();
        let (report, bound) = oneshot::channel();
        let serve = async move {
            let server = EpmdServer::bind(ServerSettings {
                port: 0,
                addresses: vec![Ipv4Addr::LOCALHOST.into()],
                ..ServerSettings::default()
            });
            let _ = report.send(server.as_ref().map(EpmdServer::port).map_err(Clone::clone));
            if let Ok(server) = server {
                tokio::select! {
                    _ = server.run() => {}
                    _ = dropped => {}
                }
            }
        };
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let thread = std::thread::Builder::new().name("epmd".to_owned());
        thread.spawn(move || runtime.enable_all().build().map(|it| it.block_on(serve)))?;
        let no_runtime = |_| std::io::Error::other("EPMD cannot start: too many open files?");
        Ok(Epmd {
            port: bound.await.map_err(no_runtime)??,
            _alive: alive,
        })
    }
}

//! Loads renewed certificates. An issuer such as cert-manager replaces the files, and sends no
//! signal.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;

use crate::runtime::Runtime;
use crate::tls::{Tls, TlsFileError};
use crate::{log, task};

/// How often the files are checked. OTP reads its own files again within two minutes.
const INTERVAL: Duration = Duration::from_secs(60);

/// Spawns the task that reloads `tls` whenever its files have changed, until the node has `ended`.
pub(super) fn start_reloading(tls: Tls, runtime: Runtime, mut ended: watch::Receiver<()>) {
    task::spawn(async move {
        tokio::select! {
            _ = ended.changed() => {}
            () = reload_regularly(&tls, &runtime) => {}
        }
    });
}

async fn reload_regularly(tls: &Tls, runtime: &Runtime) {
    let mut last_error = None;
    loop {
        sleep(INTERVAL).await;
        match reload_if_changed(tls.clone()).await {
            Some(Ok(has_changed)) => {
                last_error = None;
                if has_changed {
                    runtime.note_new_credentials();
                    log!(
                        info,
                        "reloaded the changed certificates; new connections use them"
                    );
                }
            }
            Some(Err(error)) => {
                let error = error.to_string();
                if last_error.as_ref() != Some(&error) {
                    log!(
                        warn,
                        "cannot reload the certificates, so the old ones stay in use; trying \
                         again every minute: {error}"
                    );
                }
                last_error = Some(error);
            }
            None => {}
        }
    }
}

/// Runs [`Tls::reload_if_changed`] on a new thread. Returns `None` if no thread can be started.
async fn reload_if_changed(tls: Tls) -> Option<Result<bool, TlsFileError>> {
    // Avoid `spawn_blocking`. tokio waits for such threads at its shutdown, so a network drive that
    // does not answer would keep the program from exiting.
    crate::on_thread(move || tls.reload_if_changed()).await.ok()
}

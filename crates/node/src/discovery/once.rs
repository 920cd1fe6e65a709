//! Runs strategies for a moment, to know the nodes of a cluster without joining it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::{Access, Presence, Report, Reporter, Surroundings, Wanted};
use crate::NodeName;

/// How long the strategies may take. Those of beamlink report earlier if any host has answered.
const LIMIT: Duration = Duration::from_secs(4);

/// Returns the nodes that these strategies list first. `own` is left out.
pub async fn first_lists(
    strategies: &[Wanted],
    own: &NodeName,
    access: Access,
) -> BTreeSet<NodeName> {
    let (sender, mut reports) = mpsc::channel(1);
    let silent = Presence {
        name: None,
        silent_until: None,
    };
    let (_presence, announced) = watch::channel(silent);
    let surroundings = Arc::new(Surroundings {
        own: own.clone(),
        access,
        runtime: None,
    });
    // Dropping the `JoinSet` aborts the strategies when this function returns.
    let mut tasks = JoinSet::new();
    for (number, strategy) in strategies.iter().enumerate() {
        let reporter = Reporter::new(
            number,
            sender.clone(),
            announced.clone(),
            surroundings.clone(),
        );
        tasks.spawn(strategy.prepare().start(reporter));
    }
    drop(sender);
    let mut nodes = BTreeSet::new();
    let mut awaited: BTreeSet<usize> = (0..strategies.len()).collect();
    let collect = async {
        while !awaited.is_empty()
            && let Some((number, report)) = reports.recv().await
        {
            match report {
                Report::Listed(listed) => nodes.extend(listed),
                Report::Failed(_) => {}
                Report::Heard(..) | Report::Rejected { .. } => continue,
            }
            awaited.remove(&number);
        }
    };
    // A timeout is not an error: return the nodes that were listed until then.
    let _ = timeout(LIMIT, collect).await;
    nodes.remove(own);
    nodes
}

#[cfg(test)]
mod tests {
    use super::super::Strategy;
    use super::*;

    #[derive(Clone)]
    struct Fixed(Option<&'static str>);

    impl Strategy for Fixed {
        fn name(&self) -> String {
            "fixed".to_owned()
        }

        async fn run(self, reporter: Reporter) {
            match self.0 {
                Some("broken") => reporter.failed("broken").await,
                Some(node) => reporter.listed([node.parse().unwrap()]).await,
                None => {}
            }
            std::future::pending().await
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_list_of_each_counts_and_nobody_is_waited_for_too_long() {
        let own: NodeName = "own@h".parse().unwrap();
        let found = |strategies: &[Option<&'static str>]| {
            let strategies = strategies.iter();
            let strategies: Vec<Wanted> = strategies.map(|it| Wanted::new(Fixed(*it))).collect();
            let own = own.clone();
            async move {
                let begun = tokio::time::Instant::now();
                let access = Access {
                    epmd_port: 4369,
                    peer_port: None,
                    tls: None,
                };
                let nodes = first_lists(&strategies, &own, access).await;
                let nodes: Vec<String> = nodes.iter().map(ToString::to_string).collect();
                (nodes.join(" "), begun.elapsed() >= LIMIT)
            }
        };
        let all = [Some("a@h"), Some("broken"), Some("own@h"), Some("b@h")];
        assert_eq!(found(&all).await, ("a@h b@h".to_owned(), false));
        assert_eq!(found(&[Some("a@h"), None]).await, ("a@h".to_owned(), true));
        assert_eq!(found(&[]).await, (String::new(), false));
    }
}

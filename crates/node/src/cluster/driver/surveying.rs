//! Asks each connected peer what it runs, and warns of the libraries that count this node.

use tokio::time::sleep;

use super::{Driver, Outcome};
use crate::cluster::Event;
use crate::cluster::libraries::{self, Library, PeerLibraries, Warning};
use crate::runtime::PeerInfo;
use crate::{NodeName, log, task};

impl Driver {
    /// Spawns the tasks that ask `peer` which libraries it runs.
    pub(super) fn survey(&mut self, peer: &PeerInfo) {
        for moment in libraries::moments(peer) {
            let (runtime, peer) = (self.runtime.clone(), peer.clone());
            let (questions, visibility) = (self.questions.clone(), self.visibility.clone());
            task::spawn_in(&mut self.work, async move {
                sleep(*moment).await;
                let _question = questions.acquire_owned().await;
                let restrict = |applications: &[&str]| visibility.is_restricted_by(applications);
                // Box the future. Otherwise each waiting task would take 12 KiB, and there may be
                // many peers.
                let Some(survey) = Box::pin(libraries::ask(&runtime, &peer.name, restrict)).await
                else {
                    return Outcome::Done;
                };
                let news = match survey.restricts_guests {
                    true => visibility.meet(&runtime, &peer).await,
                    false => None,
                };
                Outcome::Surveyed(peer, survey, news)
            });
        }
    }

    /// Passes on what `peer` runs, and reads its signs if this node only warns of libraries.
    pub(super) fn surveyed(&mut self, peer: PeerInfo, survey: PeerLibraries) {
        let (own, node) = (self.runtime.name().clone(), &peer.name);
        // A peer is robust, which allows quick reconnections, only if it runs neither ExESDB nor
        // Swarm. Swarm counts because a guest must not connect while Swarm is starting.
        let robust = !survey.restricts_guests && !survey.has_swarm;
        self.membership.surveyed(self.now(), node, robust);
        self.surveys.note(node);
        if survey.has_swarm && !Library::Swarm.ignores(&own, peer.hidden) {
            self.warn_of_libraries(node, vec![Warning::CountsGuests(Library::Swarm)]);
        }
        log!(debug, %node, robust, "surveyed");
        // Tell `Visibility` which connected peers are BEAMs. These are the peers that have answered
        // the question about their libraries, because only a BEAM answers it.
        let peers = self.runtime.peers().into_iter().map(|peer| peer.name);
        let beams = Vec::from_iter(peers.filter(|peer| self.surveys.has_answered(peer)));
        self.visibility.met(&own, &beams);
        if !self.visibility.avoids_libraries() && !survey.loaded.is_empty() {
            let (runtime, questions) = (self.runtime.clone(), self.questions.clone());
            task::spawn_in(&mut self.work, async move {
                let _question = questions.acquire_owned().await;
                let warnings = Box::pin(libraries::warnings(&runtime, &peer, &survey.loaded)).await;
                Outcome::Warnings(peer.name, warnings)
            });
        }
    }

    /// Reports those `warnings` about `node` that no other node has caused before.
    pub(super) fn warn_of_libraries(&mut self, node: &NodeName, warnings: Vec<Warning>) {
        for warning in warnings {
            if self.surveys.is_news(warning) {
                let node = node.clone();
                self.tell(match warning {
                    Warning::CountsGuests(library) => Event::CountsGuests { node, library },
                    Warning::CacheKeepsGuests => Event::CacheKeepsGuests { node },
                });
            }
        }
    }
}

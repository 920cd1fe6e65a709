//! Finds the route to a node, from the settings and from the nodes that run on the host.
//!
//! The "far end" is the host or container that the command of `--via` reaches. The "model" is the
//! running node from which settings that the user has not given are copied: its ports, its
//! certificates and, if allowed, its cookie.

use std::time::Duration;

use beamlink::Cookie;
use beamlink::node::Via;
use beamlink::runtime::Route;
use beamlink_wire::host::{CookiePlace, Given, LocateError, Plan};
use beamlink_wire::shell::quoted;

use super::error::{Problem, SettingsError};
use super::flags::Flags;
use super::origin::Origin;
use super::resolve::{self, Resolver};
use super::{peer, table};

impl Resolver<'_> {
    /// Runs the command of `--via`, if there is one. Its far end then takes the place of this host.
    pub(super) fn via(&mut self, limit: Option<Duration>) -> Result<Option<Via>, SettingsError> {
        let Some(found) = self.find(&table::VIA)? else {
            return Ok(None);
        };
        if let origin @ Origin::EnvFile { .. } = found.origin {
            let problem = Problem::RunsProgram;
            return Err(SettingsError::Value { origin, problem });
        }
        self.beams.via = Some(Via::open(found.text(), limit)?);
        Ok(self.beams.via.clone())
    }

    /// Decides which node `text` means, and how to reach it. The plan is also stored in the
    /// resolver, so that settings that are read later can be copied from a running node.
    pub(super) fn plan(&mut self, text: &str, origin: Origin) -> Result<Plan, SettingsError> {
        let settings_of: Option<String> = self.optional(&table::SETTINGS_OF, resolve::parsed)?;
        let given = Given {
            has_cookie: self.is_any_set(&[&table::COOKIE, &table::COOKIE_FILE]),
            node: text,
            settings_of: settings_of.as_deref(),
            peer_port: self.peer_port()?,
            epmd_port: self.optional(&table::EPMD_PORT, resolve::port)?,
            asks_epmd: self.origin(&table::EPMD_PORT).rank() == 0,
        };
        let plan = self.running_host().plan::<Route>(&given);
        let plan = plan.map_err(|error| match error {
            LocateError::Peer(error) => {
                let is_code = peer::is_code(text);
                let problem = if is_code {
                    Problem::Code(text.into())
                } else {
                    error.into()
                };
                SettingsError::Value { origin, problem }
            }
            error => error.into(),
        })?;
        let host = self.running_host();
        self.beams.flags = [false, true].map(|has_files| host.flags(&plan, &given, has_files));
        Ok(self.beams.plan.insert(plan).clone())
    }

    /// Reads the certificates and the cookies for `plan`. Returns the complete route, and where
    /// each of its cookies came from.
    pub(super) fn route(&mut self, plan: &Plan) -> Result<(Route, Vec<String>), SettingsError> {
        let tls = self.tls_of_visit(plan)?;
        // Read the cookies last, so that a missing cookie file does not hide errors in the TLS
        // settings.
        let (cookie, second_cookie, origins) = self.cookies(plan)?;
        let mut route = Route::planned(plan, cookie, tls, self.beams.via.clone());
        route.second_cookie = second_cookie;
        Ok((route, origins))
    }

    /// Returns the cookie for a node, one to try after it, and where they came from.
    pub(super) fn cookies(
        &mut self,
        plan: &Plan,
    ) -> Result<(Cookie, Option<Cookie>, Vec<String>), SettingsError> {
        if let Some(cookie) = self.given_cookie()? {
            return Ok((cookie, None, vec![self.origin(&table::COOKIE).to_string()]));
        }
        let default = self.default_cookie();
        let cookies = self.running_host().cookies(plan, default);
        let ((cookie, place), second) = cookies.map_err(|error| self.no_cookie(error))?;
        self.beams.uses_model |= matches!(place, CookiePlace::Node(_));
        self.beams.has_cookie_of_node = !matches!(place, CookiePlace::File(_));
        let origin = Origin::from(place);
        self.report
            .note_secret(&table::COOKIE, &cookie, origin.clone());
        let (second, place) = second.unzip();
        let origins = [origin].into_iter().chain(place.map(Origin::from));
        Ok((cookie, second, origins.map(|it| it.to_string()).collect()))
    }

    /// Returns the flags that a printed command needs to reach any node of the same cluster.
    pub(super) fn command_flags(&self, flags: &Flags) -> String {
        let mut words = flags
            .without(&[&table::VIA, &table::SETTINGS_OF])
            .for_command();
        let commands: Vec<_> = self.sources.find(&table::VIA).collect();
        if let (Some(via), Some(used)) = (&self.beams.via, commands.first()) {
            let variable = commands
                .iter()
                .find(|it| matches!(it.origin, Origin::Env(_)));
            // Print the command of `--via` itself if it may be shown and did not come from a
            // variable. Otherwise refer to a shell variable with `:?`. If that is unset, the pasted
            // command then fails, instead of reaching another node.
            words += &match (via.shown(), variable) {
                (Some(command), _) if !matches!(used.origin, Origin::Env(_)) => {
                    format!(" --via={}", quoted(command))
                }
                (_, Some(variable)) if variable.text() != used.text() => {
                    r#" --via="${SAME_VIA:?set it to the command that you gave to --via}""#.into()
                }
                _ => r#" --via="${BEAMLINK_VIA:?}""#.into(),
            };
        }
        if self.beams.plan.is_some() {
            for flag in &self.beams.flags[usize::from(self.beams.uses_model)] {
                words += &format!(" {flag}");
            }
        }
        words
    }
}

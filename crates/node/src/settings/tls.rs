//! The settings of distribution over TLS: those of beamlink, and below them those of the BEAM on this host.

use std::path::{Path, PathBuf};

use crate::NodeName;
use crate::tls::{Fingerprint, OptionFault, ServerName, Tls, TlsFileError, TlsOptions, Verify};
use beamlink_wire::host::{Plan, path_of};
use beamlink_wire::via::Via;
use zeroize::Zeroizing;

use super::beam_flags::{BeamFlags, BeamTls};
use super::error::{Problem, SettingsError};
use super::origin::Origin;
use super::resolve::{Resolver, bad_text, parsed, port};
use super::{secret_file, table};

/// The settings of beamlink that override the options of OTP.
struct Own {
    cert: Option<PathBuf>,
    key: Option<PathBuf>,
    ca: Option<PathBuf>,
    verify: Option<Verify>,
    pins: Vec<Fingerprint>,
    password: Option<Zeroizing<String>>,
}

impl Own {
    fn verifies(&self) -> bool {
        self.ca.is_some() || !self.pins.is_empty()
    }

    /// Returns whether we may use the TLS options of the running node `beam`. We may not if it
    /// belongs to an untrusted user while our own settings say how to verify certificates.
    fn may_follow(&self, beam: &BeamFlags) -> bool {
        let is_trusted_user = !beam.is_foreign;
        let has_own_policy = self.verifies() || self.verify.is_some();
        is_trusted_user || !has_own_policy
    }

    /// Restricts the options `found` at a running node, so that only pinned certificates are
    /// trusted if there is a pin and no `--tls-ca`. Otherwise that node's CA file, which the user
    /// has not named, would add to what the pin allows.
    fn narrow(&self, found: TlsOptions) -> TlsOptions {
        match self.ca {
            Some(_) => found,
            None => found.only_pins(),
        }
    }

    fn apply(self, mut options: TlsOptions) -> TlsOptions {
        if self.verifies() {
            options = options.verify_peer();
        }
        if let Some(key) = self.key.or_else(|| self.cert.clone()) {
            options = options.keyfile(key);
        }
        if let Some(cert) = self.cert {
            options = options.certfile(cert);
        }
        if let Some(ca) = self.ca {
            options = options.cacertfile(ca);
        }
        if let Some(verify) = self.verify {
            options = options.verify(verify);
        }
        if let Some(password) = self.password {
            options = options.password(password.as_str());
        }
        self.pins.into_iter().fold(options, TlsOptions::pin)
    }
}

impl Resolver<'_> {
    /// Reads the certificates, or returns `None` if nothing says that there should be TLS. `node` is the one to visit. If
    /// `any_host` is true, its certificate may be for any host, unless a setting says for which.
    pub fn tls(
        &mut self,
        node: Option<&NodeName>,
        any_host: bool,
    ) -> Result<Option<Tls>, SettingsError> {
        self.load_tls(node, any_host, false)
    }

    /// Returns the TLS settings for a visit to the node of `plan`. If the options are read from
    /// that node itself, their `crl_check` is only a warning.
    pub fn tls_of_visit(&mut self, plan: &Plan) -> Result<Option<Tls>, SettingsError> {
        let any_host = plan.takes_any_certificate();
        self.load_tls(Some(&plan.node()), any_host, plan.is_own_model())
    }

    fn load_tls(
        &mut self,
        node: Option<&NodeName>,
        any_host: bool,
        is_for_model: bool,
    ) -> Result<Option<Tls>, SettingsError> {
        let own = self.own_tls()?;
        let settings = [
            &table::TLS_CERT,
            &table::TLS_KEY,
            &table::TLS_CA,
            &table::TLS_VERIFY,
            &table::TLS_PIN,
        ];
        let origins = settings.map(|setting| self.origin(setting));
        let given = origins
            .into_iter()
            .find(|origin| *origin != Origin::Default);
        let (mut options, origin) = match (self.options_of_otp(node, &own, is_for_model)?, given) {
            (Some(found), _) => found,
            (None, None) => return Ok(None),
            (None, Some(origin)) => {
                if own.key.is_some() && own.cert.is_none() {
                    let warning = "--tls-key has no effect without a certificate (--tls-cert)";
                    self.warnings.push(warning.to_owned());
                }
                if !own.verifies() && own.verify.is_none() {
                    self.warnings.push(
                        "TLS without a CA file (--tls-ca): certificates are not verified, so \
                         anybody could be at the other end"
                            .to_owned(),
                    );
                }
                (TlsOptions::new().verify(Verify::None), origin)
            }
        };
        if any_host && own.verify.is_none() {
            options = options.default_server_name(ServerName::Disabled);
        }
        if node.is_some() {
            options = options.only_dials();
        }
        let tls = own.apply(options).load().map_err(at(&origin))?;
        self.warnings.extend(tls.warnings());
        Ok(Some(tls))
    }

    /// Returns the settings of the nodes on this host, if all of them use TLS and their files can
    /// be read. Fails if they have `crl_check`.
    pub fn tls_of_this_host(&mut self) -> Result<Option<Tls>, SettingsError> {
        let own = self.own_tls()?;
        let epmd_port = self.with_default(&table::EPMD_PORT, port)?;
        let beams = self.running_host().beams.iter();
        let beams =
            beams.filter(|it| it.flags.name().is_some() && it.flags.epmd_port() == epmd_port);
        let beams = beams.map(BeamFlags::of);
        let all: Option<Vec<_>> = beams.filter(|it| own.may_follow(it)).map(running).collect();
        let Some((tls, process)) = all.and_then(|all| all.into_iter().next()) else {
            return Ok(None);
        };
        let options = self.read(&tls, None, |it| path_of(&process, it, None));
        let loaded = options.and_then(|options| {
            let options = own.narrow(options.only_dials());
            own.apply(options).load()
        });
        if let Err(
            error @ TlsFileError::Options {
                fault: OptionFault::CrlCheck { .. },
                ..
            },
        ) = loaded
        {
            return Err(at(&tls.origin)(error));
        }
        let unusable = |error| self.warnings.push(format!("{}: {error}", tls.origin));
        Ok(loaded.map_err(unusable).ok())
    }

    fn own_tls(&mut self) -> Result<Own, SettingsError> {
        let pin = |text: &str| text.parse().map_err(|_| bad_text(&table::TLS_PIN, text));
        let mut own = Own {
            cert: self.optional(&table::TLS_CERT, parsed)?,
            key: self.optional(&table::TLS_KEY, parsed)?,
            ca: self.optional(&table::TLS_CA, parsed)?,
            verify: self.verify()?,
            pins: self.list(&table::TLS_PIN, pin)?,
            password: self.tls_password()?,
        };
        let [ca, pin, verify] = [&table::TLS_CA, &table::TLS_PIN, &table::TLS_VERIFY]
            .map(|setting| self.origin(setting).rank());
        // Ignore `verify=none` if a CA file or a pin comes from a source of higher priority (a
        // lower rank). A variable must not switch off the verification that a flag asks for.
        if own.verify == Some(Verify::None) && ca.min(pin) < verify {
            own.verify = None;
        }
        // Conversely, ignore the pins if `verify=none` comes from a source of higher priority. If
        // both have the same rank, the pins stay in force.
        if own.verify == Some(Verify::None) && verify < pin {
            own.pins.clear();
        }
        Ok(own)
    }

    /// Returns the options in `--tls-optfile`, or those of the BEAM on this host, or those of
    /// `node` if it runs here.
    fn options_of_otp(
        &mut self,
        node: Option<&NodeName>,
        own: &Own,
        is_for_model: bool,
    ) -> Result<Option<(TlsOptions, Origin)>, SettingsError> {
        let optfile = self.optional(&table::TLS_OPTFILE, parsed::<PathBuf>)?;
        let configured_tls = self.configured_beam().tls(&mut Vec::new());
        // If we were given options, do not use a node of an untrusted user. Relative paths would be
        // looked up in its directory, so that user could supply the CA file.
        let has_options = optfile.is_some() || configured_tls.is_some();
        let is_usable =
            |beam: &BeamFlags| own.may_follow(beam) && !(has_options && beam.is_foreign);
        let model = node
            .and(self.beams.plan.as_ref())
            .and_then(Plan::model_beam);
        let of_node = model.map(BeamFlags::of).filter(is_usable).and_then(running);
        // Look for relative paths in our working directory, then in that of the node, where OTP
        // resolves them, and then in the root of the release.
        let release = self.sources.variable("RELEASE_ROOT");
        let mut directories = vec![PathBuf::new()];
        let via = self.beams.via.clone();
        let here = of_node.iter().filter(|_| via.is_none());
        directories.extend(here.flat_map(|(_, process)| process.join("cwd").read_link()));
        directories.extend(release.map(|root| PathBuf::from(root.text())));
        if let Some(path) = optfile {
            let origin = self.origin(&table::TLS_OPTFILE);
            let options = TlsOptions::from_optfile(path).map_err(at(&origin))?;
            return Ok(Some((
                options.map_paths(|it| locate(it, &directories)),
                origin,
            )));
        }
        let mut warnings = Vec::new();
        let configured = self.configured_beam().tls(&mut warnings);
        self.warnings.append(&mut warnings);
        let has_files = own.cert.is_some() || own.key.is_some() || own.ca.is_some();
        let is_found = configured.is_none();
        let (read, tls) = match (configured, of_node) {
            (Some(tls), _) => (self.read(&tls, None, |it| locate(it, &directories)), tls),
            (None, Some((tls, process))) if !has_files && own.verify != Some(Verify::None) => {
                self.beams.uses_model = true;
                let via = via.as_ref();
                (self.read(&tls, via, |it| path_of(&process, it, via)), tls)
            }
            _ => return Ok(None),
        };
        match read {
            Ok(options) if is_found && is_for_model => {
                Ok(Some((own.narrow(options.for_their_node()), tls.origin)))
            }
            Ok(options) if is_found => Ok(Some((own.narrow(options), tls.origin))),
            Ok(options) => Ok(Some((options, tls.origin))),
            // Only warn if the BEAM's options cannot be read but are not needed, because our own
            // settings give a certificate and say how to verify.
            Err(error) if own.cert.is_some() && (own.verifies() || own.verify.is_some()) => {
                self.warnings
                    .push(format!("{} is ignored: {error}", tls.origin));
                Ok(None)
            }
            Err(error) => Err(at(&tls.origin)(error)),
        }
    }

    /// Reads the options that the flags of a BEAM name.
    fn read(
        &mut self,
        tls: &BeamTls,
        via: Option<&Via>,
        locate: impl Fn(&Path) -> PathBuf,
    ) -> Result<TlsOptions, TlsFileError> {
        let optfile = tls.optfile.as_deref().map(&locate);
        let shown = match &optfile {
            Some(path) => path.display().to_string(),
            None => "-ssl_dist_opt".to_owned(),
        };
        self.report
            .note(&table::TLS_OPTFILE, &shown, tls.origin.clone());
        tls.read(via, locate)
    }

    fn verify(&mut self) -> Result<Option<Verify>, SettingsError> {
        let text = self.optional(&table::TLS_VERIFY, |text| {
            let known = ["full", "chain", "none"];
            known.into_iter().find(|known| *known == text)
        })?;
        Ok(text.map(|text| match text {
            "full" => Verify::Full,
            "chain" => Verify::Chain,
            _ => Verify::None,
        }))
    }

    fn tls_password(&mut self) -> Result<Option<Zeroizing<String>>, SettingsError> {
        let file = self.optional(&table::TLS_PASSWORD_FILE, parsed::<PathBuf>)?;
        let origin = self.origin(&table::TLS_PASSWORD_FILE);
        let variable = self.sources.variable(table::TLS_PASSWORD);
        if let Some(found) = variable.filter(|found| found.origin.rank() <= origin.rank()) {
            let texts = found.texts.map_err(|problem| SettingsError::Value {
                origin: found.origin,
                problem,
            })?;
            return Ok(texts.into_iter().next());
        }
        let Some(path) = file else {
            return Ok(None);
        };
        self.password_in(&path, origin).map(Some)
    }

    fn password_in(
        &mut self,
        path: &Path,
        origin: Origin,
    ) -> Result<Zeroizing<String>, SettingsError> {
        let read = secret_file::gossip_secret(path);
        let (password, is_open) = read.map_err(|error| SettingsError::NamedFile {
            origin: origin.clone(),
            error,
        })?;
        if is_open {
            self.warnings.push(format!(
                "{path:?} is accessible by other users: {}",
                secret_file::chmod(path)
            ));
        }
        match str::from_utf8(password.expose()) {
            Ok(password) => Ok(Zeroizing::new(password.to_owned())),
            Err(_) => Err(SettingsError::Value {
                origin,
                problem: Problem::NotUtf8,
            }),
        }
    }
}

/// Returns how a running node uses TLS, and its directory in `/proc`.
fn running(beam: BeamFlags) -> Option<(BeamTls, PathBuf)> {
    Some((beam.tls(&mut Vec::new())?, beam.process))
}

/// Returns `path` in the first of `directories` that has it.
fn locate(path: &Path, directories: &[PathBuf]) -> PathBuf {
    let mut places = directories.iter().map(|directory| directory.join(path));
    places
        .find(|place| place.exists())
        .unwrap_or_else(|| path.to_owned())
}

/// Returns a function that adds `origin`, the setting that led to the TLS files, to an error.
fn at(origin: &Origin) -> impl Fn(TlsFileError) -> SettingsError {
    move |error| SettingsError::Tls {
        origin: origin.clone(),
        error: error.into(),
    }
}

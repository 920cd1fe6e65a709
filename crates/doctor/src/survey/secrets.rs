//! Asks a node for its cookies, secrets and gossip settings, without letting a secret cross the
//! network in the clear.
//!
//! The node picks the few values that the doctor needs (`secrets.erl`). It *seals* each answer that
//! contains a secret: it encrypts it under a key from the cookie of our connection. Every question
//! whose answer can contain a secret must go through this module.

use beamlink_wire::sealed;

use super::gaps::Cause;
use super::peer::Peer;
use super::terms::{cookie, text};
use crate::otp::erpc::{RpcError, Script};
use crate::term::{Term, decode};
use crate::{Cookie, NodeName};

/// How many free atoms a node must have before our script loads `crypto` there. Loading it creates
/// up to 541 atoms on OTP 25 to 29. The rest is a reserve for later releases and for the
/// application.
const CRYPTO_ATOMS: i64 = 2_000;

/// Returns the cookie that the node uses for each of `nodes`. For its own name, that is its default
/// cookie. The value is `None` if the cookie has characters that no handshake can use.
pub(super) async fn cookies(
    peer: Peer<'_>,
    nodes: &[&NodeName],
) -> Vec<Result<Option<Cookie>, Cause>> {
    let question = |node: &&NodeName| tagged("cookie", Term::Atom(node.atom().clone()));
    let answers = ask(peer, nodes.iter().map(question).collect()).await;
    let read = |value: Term| match value.as_tuple() {
        Some([_, other]) => cookie(other),
        // The node has answered `same`: it uses the cookie of our connection.
        _ => Some(peer.runtime().cookie()),
    };
    answers.into_iter().map(|answer| answer.map(read)).collect()
}

/// Returns the node's default cookie, as [`cookies`] does.
pub(super) async fn own_cookie(peer: Peer<'_>) -> Result<Option<Cookie>, Cause> {
    let mut answers = cookies(peer, &[peer.node()]).await;
    answers.pop().unwrap_or(Err(Cause::Failed))
}

/// Returns the value of an environment variable; `None` if it is empty or not set.
pub(super) async fn variable(peer: Peer<'_>, name: &str) -> Result<Option<String>, Cause> {
    let value = ask_one(peer, tagged("variable", Term::charlist(name))).await?;
    Ok(text(&value).filter(|value| !value.is_empty()))
}

/// Returns a part of the state of a gossip strategy's `process`, as a map. Its key `config` has the
/// options that the doctor compares, and `meta` has Gossip's `{Address, Port}`.
pub(super) async fn running_gossip(peer: Peer<'_>, process: &Term) -> Result<Term, Cause> {
    ask_one(peer, tagged("running_gossip", process.clone())).await
}

/// Returns a map like that of `running_gossip` for the first topology with Gossip in libcluster's
/// application environment, or `nil` if there is none.
pub(super) async fn configured_gossip(peer: Peer<'_>) -> Result<Term, Cause> {
    ask_one(peer, Term::atom("configured_gossip")).await
}

fn tagged(tag: &'static str, argument: Term) -> Term {
    Term::tuple([Term::atom(tag), argument])
}

async fn ask_one(peer: Peer<'_>, question: Term) -> Result<Term, Cause> {
    let mut answers = ask(peer, vec![question]).await;
    answers.pop().unwrap_or(Err(Cause::Failed))
}

/// Runs the script, and returns one result for each of `questions`.
async fn ask(peer: Peer<'_>, questions: Vec<Term>) -> Vec<Result<Term, Cause>> {
    let (runtime, count) = (peer.runtime(), questions.len());
    if count == 0 {
        return Vec::new();
    }
    let script = Script::new(include_bytes!("secrets.etf"))
        .bind("Questions", Term::list(questions))
        .bind("Visitor", Term::Atom(runtime.name().atom().clone()))
        .bind("Info", Term::Binary(sealed::INFO.into()))
        .bind("Nonce", Term::Binary(sealed::NONCE.to_vec().into()))
        .bind("CryptoAtoms", CRYPTO_ATOMS);
    // Let the node decode the script only if `CRYPTO_ATOMS` atoms stay free afterwards. The
    // doctor's other questions run at the same time, and make the node load modules whose atoms no
    // check counts.
    let script = script.leaving_atoms(CRYPTO_ATOMS);
    // Run the script outside the caller's group of `Questions`. Our result reports a timeout by
    // itself, so the timeout need not discard the other answers of that group.
    let cause = match script
        .run::<Vec<Term>>(runtime, peer.node(), peer.limit())
        .await
    {
        Ok(answers) if answers.len() == count => {
            let cookie = runtime.cookie();
            return answers.iter().map(|answer| open(answer, &cookie)).collect();
        }
        Err(RpcError::Timeout(_) | RpcError::NoConnection(_)) => Cause::NoAnswer,
        Err(RpcError::NotStarted(reason)) if reason.as_str() == "atom_limit" => Cause::NoAtoms,
        _ => Cause::NoScript,
    };
    vec![Err(cause); count]
}

/// Returns the value in one answer of the script, and decrypts it with `cookie` if it is sealed.
fn open(answer: &Term, cookie: &Cookie) -> Result<Term, Cause> {
    match (answer.as_atom(), answer.as_tuple()) {
        (Some("no_crypto"), _) => Err(Cause::NoCrypto),
        (Some("no_atoms"), _) => Err(Cause::NoAtoms),
        (Some("nocookie"), _) => Err(Cause::NoCookie),
        (_, Some([tag, value])) if tag.as_atom() == Some("clear") => Ok(value.clone()),
        (_, Some([_, Term::Binary(salt), Term::Binary(bytes)])) => {
            let content = sealed::open(cookie, salt, bytes).ok_or(Cause::OtherKey)?;
            decode(content.into()).or(Err(Cause::Failed))
        }
        _ => Err(Cause::Failed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_that_cannot_be_opened_is_an_error_and_not_an_empty_value() {
        let opened = |answer| open(&Term::parse_erlang(answer).unwrap(), &Cookie::new("ours"));
        assert_eq!(opened("{clear,nil}"), Ok(Term::atom("nil")));
        for (answer, cause) in [
            ("no_crypto", Cause::NoCrypto),
            ("no_atoms", Cause::NoAtoms),
            ("nocookie", Cause::NoCookie),
            (
                "{sealed,<<1>>,<<\"sixteen bytes or more\">>}",
                Cause::OtherKey,
            ),
            ("{sealed,<<>>,<<>>}", Cause::OtherKey),
            ("failed", Cause::Failed),
            ("{other,nil}", Cause::Failed),
            ("[]", Cause::Failed),
        ] {
            assert_eq!(opened(answer), Err(cause), "{answer}");
        }
    }
}

//! A value that was read from a node goes back to it as it came.

use beamlink::NodeName;
use beamlink::term::elixir::{
    Charlist, Date, DateTime, Decimal, Keyword, NaiveDateTime, Range, Time,
};
use beamlink::term::{Atom, Pid, Port, Reference, Term, from_term};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::calls::ground::{Pair, peer, with_each};

#[track_caller]
fn returns<T: Serialize + DeserializeOwned>(ground: &Pair, code: &str) {
    let (node, peer) = (ground.node(), peer());
    let term: Term = ground.run(node.eval(&peer, code)).unwrap();
    let value: T = from_term(&term).unwrap();
    let is_same = node.apply(&peer, "erlang", "=:=", (value, term));
    assert_eq!(ground.run(is_same.into_future()), Ok(true), "{code}");
}

#[derive(Serialize, Deserialize)]
struct Options {
    node: NodeName,
}

#[test]
fn each_type_that_stands_for_a_term_returns_as_that_term() {
    with_each(|ground| {
        returns::<NodeName>(ground, "node()");
        returns::<Vec<NodeName>>(ground, "Node.list()");
        returns::<Keyword<Options>>(ground, "[node: node()]");
        returns::<Atom>(ground, ":ok");
        returns::<Pid>(ground, "self()");
        returns::<Port>(ground, "hd(Port.list())");
        returns::<Reference>(ground, "make_ref()");
        returns::<Term>(ground, "&Enum.sum/1");
        returns::<Charlist>(ground, "String.to_charlist(\"é\")");
        returns::<Range>(ground, "1..9//2");
        returns::<Date>(ground, "~D[2024-02-29]");
        returns::<Time>(ground, "~T[23:59:59.120]");
        returns::<NaiveDateTime>(ground, "~N[2024-02-29 23:59:59]");
        returns::<DateTime>(ground, "DateTime.utc_now()");
        returns::<Decimal>(
            ground,
            "%{__struct__: Decimal, sign: -1, coef: 150, exp: -2}",
        );
    });
}

#[test]
fn a_node_name_is_a_string_in_json_and_is_read_from_a_binary() {
    let name: NodeName = from_term(&Term::from("app@host")).unwrap();
    assert_eq!(serde_json::to_string(&name).unwrap(), r#""app@host""#);
    let keyed = std::collections::BTreeMap::from([(name, 1)]);
    assert_eq!(serde_json::to_string(&keyed).unwrap(), r#"{"app@host":1}"#);
}

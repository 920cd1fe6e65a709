use hickory_resolver::config::ResolverConfig;
use hickory_resolver::proto::rr::rdata::SRV;
use hickory_resolver::proto::rr::{Name, RData};
use proptest::prelude::*;

use super::*;
use crate::discovery::Strategy as _;
use crate::resolve::dns::{full_names, without_dot};

type Answer = Result<Vec<RData>, ResolveError>;

fn addresses(texts: &[&str]) -> Answer {
    let record = |text: &&str| RData::from(text.parse::<IpAddr>().unwrap());
    Ok(texts.iter().map(record).collect())
}

fn failed() -> Answer {
    Err(ResolveError::Config("test".to_owned()))
}

fn tried(name: &str, answers: impl Into<Vec<Answer>>) -> Tried {
    let (name, answers) = (name.to_owned(), answers.into());
    Tried { name, answers }
}

fn shown(found: Result<BTreeSet<IpAddr>, ResolveError>) -> Vec<String> {
    found.unwrap().iter().map(IpAddr::to_string).collect()
}

#[test]
fn the_search_list_completes_names_with_few_dots() {
    let name = |text: &str| Name::from_str_relaxed(text).unwrap();
    let names = |query: &str, domain: Option<&str>, search: &[&str], ndots| {
        let search = search.iter().copied().map(name).collect();
        let config = ResolverConfig::from_parts(domain.map(name), search, Vec::new());
        let names = full_names(&name(query), &config, ndots);
        names.iter().map(without_dot).collect::<Vec<_>>()
    };
    let kubernetes = ["shop.svc.cluster.local", "svc.cluster.local"];
    let completed = ["app.shop.svc.cluster.local", "app.svc.cluster.local", "app"];
    assert_eq!(names("app", None, &kubernetes, 5), completed);
    assert_eq!(
        names("app.internal", None, &["lan"], 1),
        ["app.internal", "app.internal.lan"]
    );
    assert_eq!(
        names("app.internal", None, &["lan"], 2),
        ["app.internal.lan", "app.internal"]
    );
    assert_eq!(names("app.internal.", None, &["lan"], 5), ["app.internal"]);
    // The domain of this host counts only without a search list.
    assert_eq!(names("app", Some("home"), &["lan"], 1), ["app.lan", "app"]);
    assert_eq!(names("app", Some("home"), &[], 1), ["app.home", "app"]);
    assert_eq!(names("app", Some("."), &[], 1), ["app"]);
}

#[test]
fn only_the_word_of_a_server_empties_a_list() {
    let mut families = Families::default();
    let both = [
        addresses(&["10.0.0.7", "10.0.0.8"]),
        addresses(&["fd00::7"]),
    ];
    let found = families.update(&Search(vec![tried("app", both)]));
    assert_eq!(shown(found), ["10.0.0.7", "10.0.0.8", "fd00::7"]);

    let failure = Search(vec![
        tried("a", [addresses(&[]), failed()]),
        tried("b", [addresses(&[]), addresses(&[])]),
    ]);
    assert!(families.update(&failure).is_err());

    // The server answers for one type only: the addresses of the other stay.
    let half = Search(vec![
        tried("a", [failed(), failed()]),
        tried("b", [addresses(&["10.0.0.9"]), failed()]),
    ]);
    assert_eq!(shown(families.update(&half)), ["10.0.0.9", "fd00::7"]);

    let gone = Search(vec![tried("a", [addresses(&[]), addresses(&[])])]);
    assert_eq!(shown(families.update(&gone)), [""; 0]);
    assert_eq!(shown(families.update(&half)), ["10.0.0.9"]);
}

#[test]
fn addresses_that_no_host_has_are_left_out() {
    let blocked = ["0.0.0.0", "255.255.255.255", "224.0.0.1", "10.0.0.7"];
    let search = Search(vec![tried(
        "app",
        [addresses(&blocked), addresses(&["::"])],
    )]);
    assert_eq!(shown(Families::default().update(&search)), ["10.0.0.7"]);
}

#[test]
fn targets_lose_their_last_dot() {
    let record = |target: &str| RData::SRV(SRV::new(1, 2, 4369, Name::from_ascii(target).unwrap()));
    let records = [
        "app-1.app.shop.svc.cluster.local.",
        "app-0.app.shop.svc.cluster.local.",
        ".",
    ];
    let tried = tried("app", [Ok(records.iter().copied().map(record).collect())]);
    let targets = [
        "app-0.app.shop.svc.cluster.local",
        "app-1.app.shop.svc.cluster.local",
    ];
    assert_eq!(tried.targets().into_iter().collect::<Vec<_>>(), targets);
}

#[test]
fn the_settings() {
    let dns = Dns::new("app.internal")
        .basename("app")
        .every(Duration::ZERO);
    assert_eq!(
        (dns.name().as_str(), dns.0.every),
        ("dns app.internal", SHORTEST)
    );
    assert!(dns.0.check_basename().is_ok());
    assert!(
        Srv::new("app")
            .basename("my.app")
            .0
            .check_basename()
            .is_err()
    );
    // The kernel chooses this way without sending anything.
    let loopback = IpAddr::from([127, 0, 0, 1]);
    assert_eq!(own_address(loopback), Some(loopback));
}

proptest! {
    #[test]
    fn the_list_is_limited(answers in prop::collection::vec(any::<[u8; 4]>(), 0..3000)) {
        let records = answers.iter().map(|address| RData::from(IpAddr::from(*address))).collect();
        let search = Search(vec![tried("app", [Ok(records), addresses(&[])])]);
        prop_assert!(Families::default().update(&search).unwrap().len() <= MOST_HOSTS);
    }
}

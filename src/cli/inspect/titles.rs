//! The titles under which `inspect` prints each kind of problem, so that `explain` knows them.

use beamlink::probe::ProblemKind;

pub(crate) fn titles(kind: ProblemKind) -> &'static [&'static str] {
    use ProblemKind as K;
    match kind {
        K::Deadlock => &["Deadlock"],
        K::Limit => &["Near a limit", "Growing towards a limit"],
        K::Descriptors | K::MemoryLimit => &["Near a limit"],
        K::CrashLoop => &["Crash loop"],
        K::Mailbox => &["Growing mailbox", "Long mailbox"],
        K::Blocked => &["Blocked call"],
        K::Binaries => &["Many binaries"],
        K::Table => &["Growing ETS table", "Large ETS table"],
        K::Unreadable => &["Supervisor not examined"],
        K::Queue => &[
            "Waiting for a pool",
            "Waiting callers",
            "Held lock",
            "Contended lock",
        ],
        K::Schedulers => &[
            "Overloaded schedulers",
            "Stuck scheduler",
            "Dirty CPU schedulers are full",
            "Dirty I/O schedulers are full",
        ],
        K::Connection => &["Full connection"],
        K::Backlog => &["Connections are not accepted"],
        K::Errors => &["Crashes", "Error events"],
        K::MnesiaPartition => &["Mnesia is partitioned"],
        K::Busy => &["Busy"],
        K::BusyProcess => &["Busy process"],
        K::LongWait => &["Always waiting"],
        K::Throttled => &["CPU throttling"],
        K::Memory | K::OtherMemory => &["Much memory"],
        K::UnusedMemory => &["Unexplained resident memory"],
        K::Spike => &["Spike"],
        K::NotExamined => &["Not examined"],
    }
}

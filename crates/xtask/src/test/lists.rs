//! Which tests run in which form, in which order, and beside what.
//!
//! An entry is the beginning of the names of tests, a whole name with `$` behind it, or a test
//! program such as `xtask-wan`. An entry that names no test fails the step `unit`.

/// Places of the machine for the end-to-end tests of the short form, by processor: most of them
/// wait most of the time. The full form measures, one test at a time.
pub(super) const PLACES_BY_CPU: usize = 3;

/// End-to-end tests that begin before the others, as they take longest or load the machine most,
/// and the places that each takes. A test that no list names takes one.
pub(super) const FIRST: &[(&str, usize)] = &[
    // Two dozen phones.
    ("real_phones", 3),
    ("wall_clocks::", 2),
    ("state_tier::two_partitions", 2),
    ("disaster::", 1),
    ("sweep::", 1),
    ("upgrade::", 2),
    ("state_tier::", 2),
    ("tier_network::", 2),
    ("wan_sites::", 2),
    ("night::the_shipped", 1),
    // A browser.
    ("console::", 2),
    // It strips and packs the program.
    ("package::the_", 2),
    ("voice::voicemail", 1),
    ("lamps::lamps_and_pickup", 1),
];

/// End-to-end tests that a busy machine can fail, and their places. They begin after the others,
/// with only the simulator beside them, at idle priority. This list counts before [`FIRST`].
pub(super) const LATE: &[(&str, usize)] = &[
    // Their links are so slow, or cut for so long, that little is left of the timeouts.
    ("wan_sites::d27", 2),
    ("tier_network::d14", 2),
    // A dozen processes each. An engine that waits for a processor loses calls to the other site.
    ("soak::d55", 3),
    ("many_sites::", 3),
    ("wan_sites::d30", 3),
    // A backup site that waits 300 ms for a processor protects no call.
    ("acknowledged::no_call", 3),
    ("deployment::", 2),
    // Bots, phones and a browser make sound in real time.
    ("voice::agent", 2),
    ("voice::authors", 2),
    ("voice::dev", 3),
    ("voice::hearing::", 3),
];

/// End-to-end tests that judge real time, and their places. They begin when the simulator has
/// ended. This list counts before all others.
pub(super) const LAST: &[(&str, usize)] = &[
    // It judges gaps in the sound, and a phone that waits for a processor makes one of its own.
    ("relayed::", 8),
    // A browser and ten phones make sound in real time.
    ("connected::", 8),
    // All its boxes must subscribe at site 1. On a busy machine, some end up at site 2.
    ("boxes::", 8),
    // It judges how fast calls are set up while very many others wake.
    ("bulk_wake::d32", 5),
    // It judges what engines do within some milliseconds.
    ("order::requests", 8),
];

/// End-to-end tests that only the full form runs, because the simulator plays their faults. The
/// comment names the world, and its action or workload. The second name is a test of the same
/// mechanism with real processes, which must stay in the short form.
pub(super) const SIMULATED: &[(&str, &str)] = &[
    // `tier`: `Kill` of a replica, and `AtPut` of a follower.
    ("state_tier::a_follower_is_killed", "state_tier::d10"),
    // `tier`: `PausePrimary`, under the invariant `one_primary`.
    ("state_tier::a_primary_stands_still", "tier_network::d11"),
    // `tier`: `Kill` of an engine, and `AtPut::EngineBefore`, `EngineSends` and `EngineAfter`.
    ("state_tier::d02", "engine_killed::"),
    // `tier`: `Cut` and `draw_flapping`, under the invariant `views_are_rare`.
    ("tier_network::d12", "tier_network::d11"),
    ("tier_network::d13", "tier_network::d11"),
    // `wide`: `KillSite`, under the invariant `crossed_survives`.
    ("many_sites::many_site_killed$", "many_sites::gatekeepers_killed"),
    ("wan_sites::d30_a_site_is_killed_over_the_wan$", D30_OF_BOTH),
    // The same, and `tier` for calls that have left memory.
    ("wan_sites::d30_a_site_is_killed_over_the_wan_with_the_copies", D30_OF_BOTH),
    // `wide`: `StartSite` and `Return`, under the invariant `one_active_home`.
    ("many_sites::many_site_returns", "wan_sites::d36"),
    ("wan_returns::d37", "wan_sites::d36"),
    // `wide`: `Evacuate`.
    ("many_sites::many_site_evacuated", "topologies::evacuated"),
    // `mixed`: each kill of a site, since no operator gives an order there.
    ("site_health::a_dead_site_is_given_up", "site_health::a_dead_site_of_many"),
    // `mixed`: the kill after each message of a flow.
    (
        "acknowledged::no_call_is_lost_with_a_site_of_many",
        "acknowledged::no_call_is_lost_with_a_site_of_one",
    ),
    // `mixed`: the workload `charging`, which finds the planted bug `never-rearms`.
    ("disaster::silent_prepaid", "disaster::so_do_those"),
];

/// End-to-end tests that only the full form runs, because they take minutes. The second name is as
/// in [`SIMULATED`].
pub(super) const LONG: &[(&str, &str)] = &[
    ("deployment::moving_address_", "deployment::the_page"),
    ("voice::hearing::an_hour", "voice::hearing::each_party"),
    ("voice::patience::", "voice::hearing::each_party"),
    ("deployment::objects::", "deployment::changes::"),
    ("deployment::customers::", "deployment::the_page"),
    ("deployment::hangs::", "deployment::the_page"),
    ("deployment::ipv6::hosts", "deployment::ipv6::the_check"),
    ("deployment::dns_", "deployment::the_page"),
    ("deployment::bgp::", "deployment::the_page"),
    ("deployment::rented::", "deployment::the_page"),
    ("deployment::replaced::a_host", "deployment::upkeep::a_call"),
    ("deployment::upkeep::a_drill", "deployment::the_page"),
    ("deployment::upkeep::a_change", "deployment::the_page"),
    ("deployment::soak::", "deployment::the_page"),
    ("deployment::upkeep::mistakes", "deployment::upkeep::a_call"),
    ("deployment::upkeep::the_file_grows", "deployment::upkeep::a_call"),
];

/// Some of its copies are in memory, and some in the database.
const D30_OF_BOTH: &str = "wan_sites::d30_a_site_is_killed_over_the_wan_with_older";

/// The tests that are marked as ignored. Each needs what only the full form builds or installs;
/// the short form runs it if the variable names such a thing.
pub(super) const PREREQUISITES: &[(&str, &str)] = &[
    ("objects::tests::a_bucket_conforms", "REHOME_RCLONE"),
    ("voice::agent::pipecat", "REHOME_PIPECAT"),
    ("package::installed::", "REHOME_DEBIAN"),
    ("deployment::packaged::", "REHOME_DEBIAN"),
    ("sctp::in_a_guest", "REHOME_KERNEL"),
    ("bounds::older_replicas", "REHOME_OLDEST"),
    ("upgrade::d4", "REHOME_OLDER"),
    ("deployment::upgrade::d4", "REHOME_OLDER"),
];

/// Tests that read the torture messages of RFC 4475 and RFC 5118, which the repository may not
/// hold. Only the full form insists on them.
pub(super) const OF_CORPORA: &[&str] =
    &["sip-message-torture", "torture::", "transports::corpora::"];

/// Unit tests that a busy machine can fail. They run before all others, with nothing beside them.
pub(super) const UNIT_FIRST: &[&str] = &["database::"];

/// Folders of crates whose tests compute for long and read no clock. They run beside the other
/// unit tests, most of which wait.
pub(super) const COMPUTING: &[&str] = &["balancer", "call", "engine", "replica", "sim", "testkit"];

/// Unit tests that `--quick` leaves out, and what they need.
pub(super) const NOT_QUICK: &[(&str, &str)] = &[
    ("xtask-wan", "root"),
    ("net::link::tests::silence::a_peer_whose_machine", "root"),
    ("admin::metrics::tests::promtool", "promtool"),
    ("admin::metrics::tests::rules_and", "promtool"),
    ("coordination::etcd::tests::", "etcd"),
    ("coordination::tests::etcd", "etcd"),
    ("database::tests::away::", "PostgreSQL"),
    ("database::tests::figures_of_both", "PostgreSQL"),
    ("database::tests::postgres", "PostgreSQL"),
    ("database::tests::sessions::", "PostgreSQL"),
    ("database::tests::standby::", "PostgreSQL"),
    ("users::tests::databases::users_in_postgresql", "PostgreSQL"),
    ("users::tests::databases::users_outlast", "PostgreSQL"),
    ("tests::sql::a_password_that_postgres", "PostgreSQL"),
    ("tests::sql::postgres", "PostgreSQL"),
    ("tests::sql::silence_on_one", "PostgreSQL"),
    ("probe::tests::servers_are_reached", "PostgreSQL"),
    ("queue::tests::a_cluster", "NATS"),
    ("queue::tests::away::", "NATS"),
    ("queue::tests::damage::d20_a_flipped_bit_on_a_server", "NATS"),
    ("queue::tests::nats", "NATS"),
    ("queue::tests::operator::", "NATS"),
    ("tests::ldap::", "slapd"),
    ("mail::tests::", "aiosmtpd"),
    ("tests::media::check_warns", "rtpengine"),
    ("relays::tests::", "rtpengine"),
    ("tap::tests::conferences::", "rtpengine"),
    ("tap::tests::streams::", "rtpengine"),
    ("tap::tests::verbs::", "rtpengine"),
];

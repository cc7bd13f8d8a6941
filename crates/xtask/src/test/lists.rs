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
    ("state_tier::", 2),
    ("upgrade::", 2),
    ("tier_network::", 2),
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
    // The hosts have the shipped timers. The longest tests begin first.
    (THE_PAGE, 2),
    (THE_GUIDE, 2),
    (UPKEEP, 2),
    // These tests have a dozen processes, and an engine that waits for a processor loses calls.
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
    // It judges what engines do within some milliseconds.
    ("order::requests", 8),
];

/// End-to-end tests that only the full form runs, because their faults are played in virtual time.
/// The comment names the simulator's world and its action or workload, or the tests of a core. The
/// second name is the nearest test that stays in the short form, with real processes if any has.
pub(super) const SIMULATED: &[(&str, &str)] = &[
    // `tier`: `Kill` and `Start` of a replica, `KillPrimary`, and `AtPut`.
    ("state_tier::a_follower_is_killed", "tier_turns::d01"),
    ("state_tier::a_primary_is_killed", "tier_turns::d01"),
    ("state_tier::d10", "tier_turns::d01"),
    // `tier`: `PausePrimary`, under the invariant `one_primary`.
    ("state_tier::a_primary_stands_still", "tier_network::d11"),
    // `tier`: `Kill` of an engine, and `AtPut::EngineBefore`, `EngineSends` and `EngineAfter`.
    ("state_tier::d02", "engine_killed::"),
    ("tier_parts_lost::d07", "engine_killed::"),
    // `tier`: `StoreAway`. The stand-ins have a real etcd, and no calls.
    ("state_tier::an_etcd_that_is_away", "coordination::etcd::tests::a_restart_of_etcd"),
    ("state_tier::one_of_three_etcd", "coordination::etcd::tests::a_cluster_of_three"),
    // `tier`: `Cut` and `draw_flapping`, under the invariant `views_are_rare`.
    ("tier_network::d12", "tier_network::d11"),
    ("tier_network::d13", "tier_network::d11"),
    // `tier`: `Slow`, which is what lost packets come to on a TCP link.
    ("tier_network::d14", "tier_turns::d04"),
    // `wide`: `KillSite`, under the invariant `crossed_survives`.
    ("many_sites::many_site_killed$", D30_OF_BOTH),
    ("wan_sites::d30_a_site_is_killed_over_the_wan$", D30_OF_BOTH),
    // The same, and `tier` for calls that have left memory.
    ("wan_sites::d30_a_site_is_killed_over_the_wan_with_the_copies", D30_OF_BOTH),
    // `wide`: `KillPrimary` of a gatekeeper. The stand-in kills the receiving one.
    ("many_sites::gatekeepers_killed", "site_health::a_dead_site_of_many"),
    // `wide`: `StartSite` and `Return`, under the invariant `one_active_home`.
    ("many_sites::many_site_returns", "steering::the_way_home"),
    ("wan_sites::d36", "steering::the_way_home"),
    ("wan_returns::d37", "steering::the_way_home"),
    // `wide`: `Evacuate`.
    ("many_sites::many_site_evacuated", "topologies::evacuated"),
    // The scene `d27_sites_cut_apart_for_an_hour` drains what has gathered behind a cut.
    ("wan_sites::d27", "site_health::a_cut_link"),
    // The scene `d40_no_clock_is_shared` skews the clocks. No short test sets a real one.
    ("wall_clocks::", "tests::spill::a_wall_clock_that_is_set_anew"),
    // `LoseCopies`, and `tests::sweep` of `replica`. The stand-in sweeps sites that lack nothing.
    ("sweep::", UPKEEP),
    // `tests::ship` of `replica`. No short test has real processes with this setting.
    ("many_sites::many_site_killed_whose_youngest", "tests::ship::"),
    // `mixed`: each kill of a site, since no operator gives an order there.
    ("site_health::a_dead_site_is_given_up", "site_health::a_dead_site_of_many"),
    // `mixed`: the kill after each message of a flow.
    ("acknowledged::no_call_is_lost_with_a_site_of_many", ACKNOWLEDGED),
    // `mixed`: drawn faults without an operator. Only the soak looks for leaked files and memory.
    ("soak::d55", ACKNOWLEDGED),
    // `mixed`: the workload `charging`, which finds the planted bug `never-rearms`.
    ("disaster::silent_prepaid", "disaster::diameter::"),
    ("disaster::so_do_those", "disaster::diameter::"),
];

/// End-to-end tests that only the full form runs, because they take long and vary what a test of
/// the short form proves, which is the second name. The comment says what only the full form shows.
pub(super) const LONG: &[(&str, &str)] = &[
    // These tests add other phones and recipes, the loss of each host, and limits for the times.
    ("deployment::rented::baresip", THE_GUIDE),
    ("deployment::rented::pjsip", THE_GUIDE),
    ("deployment::rented::linphone", THE_GUIDE),
    ("deployment::rented::proxied", THE_GUIDE),
    ("deployment::rented::keys_at_once", THE_GUIDE),
    ("deployment::rented::two_flows", "connected::edge_dies"),
    ("deployment::rented::one_flow", "connected::edge_dies"),
    ("deployment::rented::floating_", "deployment::mover::the_scripts"),
    // These tests add real phones to the planned stops of the simulator.
    ("deployment::rented::reboot::", THE_GUIDE),
    ("deployment::rented::last_host::", THE_GUIDE),
    // These tests add hosts that are frozen or cut off, programs that hang, and options of BGP.
    ("deployment::dns_", THE_GUIDE),
    ("deployment::moving_address_", THE_PAGE),
    ("deployment::soak::", THE_PAGE),
    ("deployment::hangs::", "supervisor::tests::each_program_that_hangs"),
    ("deployment::bgp::", THE_PAGE),
    // These tests add drills that fail, and further kinds of addresses.
    ("deployment::rented::upkeep::", THE_GUIDE),
    ("deployment::upkeep::a_drill", THE_PAGE),
    ("deployment::ipv6::hosts", "deployment::ipv6::the_check"),
    // These tests add further hosts, new addresses, and files that are refused.
    ("deployment::rented::growth::", "relayed::"),
    ("deployment::replaced::a_host", UPKEEP),
    ("deployment::upkeep::the_file_grows", UPKEEP),
    ("deployment::upkeep::mistakes", UPKEEP),
    // This test adds queues, parking and a PBX to a tenant's loss of its host.
    ("deployment::customers::a_", THE_GUIDE),
    // These tests change objects at several hosts at once, and behind a cut.
    ("deployment::objects::", "tenants::objects::"),
    // These tests add size or duration.
    ("deployment::upkeep::a_change", THE_PAGE),
    ("deployment::sounds::a_slow_link", "deployment::sounds::a_menu"),
    ("voice::hearing::an_hour", "voice::hearing::each_party"),
    ("voice::patience::", "voice::hearing::each_party"),
    ("bulk_wake::d32", "steering::an_order_to_wake_all"),
    // This test adds each kind of phone as the receptionist.
    ("voice::transfers::", "real_phones"),
    // This test kills a site in the middle of an update.
    ("boxes::", "resources::boxes_that_rest"),
    // These tests have sites of many processes under load.
    ("upgrade::a_rolling_restart", UPKEEP),
    ("wan_early::", "site_killed_ringing::early_calls"),
    // This test has SIPp in place of our own phones.
    (
        "site_killed_ringing::site_killed_while_sipp",
        "site_killed_ringing::site_killed_while_ringing",
    ),
    // These tests add repeated kills, calls while NATS is away, and a full queue at NATS.
    ("queue::queue_survives_kill9", "queue::d19"),
    ("queue::d28", "queue::queue_on_a_server"),
    ("queue::d29_a_full_queue_on_a_server", "queue::d29_a_full_queue_on_disk"),
];

/// This test runs "Three VMs" behind NAT, with a tenant and two carriers, and loses a host.
const THE_GUIDE: &str = "deployment::rented::guide::";
/// This test runs hosts whose address moves by BGP, and loses each of the two sites.
const THE_PAGE: &str = "deployment::the_page";
/// This test restarts and replaces hosts during a call.
const UPKEEP: &str = "deployment::upkeep::a_call";
/// This test kills a site under load, and no operator gives an order.
const ACKNOWLEDGED: &str = "acknowledged::no_call_is_lost_with_a_site_of_one";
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
    ("upgrade::d4", "REHOME_OLDER"),
    ("deployment::upgrade::d4", "REHOME_OLDER"),
    ("deployment::customers::d4", "REHOME_OLDER"),
];

/// Tests that read the torture messages of RFC 4475 and RFC 5118, which the repository may not
/// hold. Only the full form insists on them.
pub(super) const OF_CORPORA: &[&str] =
    &["sip-message-torture", "torture::", "transports::corpora::"];

/// Folders of crates whose tests compute for long and read no clock. They run beside the other
/// unit tests, most of which wait.
pub(super) const COMPUTING: &[&str] =
    &["balancer", "call", "engine", "lease", "replica", "sim", "testkit"];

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
    ("mail::tests::", "aiosmtpd and Postfix"),
    ("tests::media::check_warns", "rtpengine"),
    ("relays::tests::", "rtpengine"),
    ("tap::tests::conferences::", "rtpengine"),
    ("tap::tests::streams::", "rtpengine"),
    ("tap::tests::verbs::", "rtpengine"),
];

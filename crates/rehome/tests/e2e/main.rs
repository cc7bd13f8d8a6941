//! End to end: the real program as real processes on loopback, killed for real, judged by user
//! agents that are not ours (SIPp) or that know nothing of how it works.
//!
//! The tests take turns, since each wants the machine for itself. `REHOME_TEST_SIZE=full` raises
//! the numbers; each test prints the ones it used. Deliberately absent: any look inside a process
//! other than its admin API, except for the tier link, which `harness::tap` may cut between two
//! messages to put a crash at an exact step.

mod accounting;
mod acknowledged;
mod activation;
mod admission;
mod any_site;
mod application_names;
mod billing;
mod blackout;
mod bounds;
mod boxes;
mod bulk_wake;
mod carriers;
mod cli;
mod closed;
mod conditions;
mod console;
mod disaster;
mod disk_faults;
mod engine_killed;
mod explain;
mod flows;
mod harness;
mod host_token;
mod ldap;
mod many_sites;
mod nat;
mod next_hops;
mod night;
mod no_affinity;
mod numbers;
mod order;
mod overload;
mod package;
mod prack;
mod quarantine;
mod queue;
mod reference;
mod regions;
mod registrar;
mod registrations;
mod released;
mod resources;
mod routing;
mod rust_guide;
mod sctp;
mod sdk;
mod servers;
mod set_up_crash;
mod shared_users;
mod signals;
mod site_file;
mod site_health;
mod site_killed_ringing;
mod site_links;
mod slow_callback;
mod snmp;
mod soak;
mod spill;
mod state_tier;
mod steering;
mod sweep;
mod tenants;
mod test_application;
mod threads;
mod tier_network;
mod tier_parts_lost;
mod tier_turns;
mod topologies;
mod torture;
mod transfer;
mod transports;
mod trunk;
mod upgrade;
mod users;
mod wall_clocks;
mod wan_early;
mod wan_edges;
mod wan_returns;
mod wan_sites;
mod wan_split;

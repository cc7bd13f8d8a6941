//! The OpenAPI document, the list of routes and the types say the same.

use super::*;

fn document() -> serde_json::Value {
    serde_json::from_str(OPENAPI).expect("the committed document is JSON")
}

#[test]
fn every_route_is_described_and_no_other() {
    let document = document();
    let paths = document["paths"].as_object().expect("paths");
    let mut described: Vec<(String, String)> = paths
        .iter()
        .flat_map(|(path, item)| {
            let methods = item.as_object().expect("a path item").keys();
            methods.map(|method| (method.clone(), path.clone())).collect::<Vec<_>>()
        })
        .collect();
    let mut routes: Vec<(String, String)> =
        ROUTES.iter().map(|(method, path)| ((*method).into(), (*path).into())).collect();
    described.sort();
    routes.sort();
    assert_eq!(described, routes);
}

/// Compares the fields of a serialised default value with the document's properties.
fn check<T: Serialize>(name: &str, value: &T) {
    let document = document();
    let schema = &document["components"]["schemas"][name]["properties"];
    let described: Vec<&String> =
        schema.as_object().unwrap_or_else(|| panic!("no schema {name}")).keys().collect();
    let value = serde_json::to_value(value).expect("plain data");
    let mut fields: Vec<&String> = value.as_object().expect("a struct").keys().collect();
    fields.sort();
    let mut described = described;
    described.sort();
    assert_eq!(described, fields, "{name}");
}

#[test]
fn the_schemas_of_protection_have_the_fields_of_the_types() {
    check("ProtectionStatus", &ProtectionStatus::default());
    check("ProtectedLink", &ProtectedLink::default());
    check("Unprotected", &Unprotected::default());
}

#[test]
fn the_schemas_of_the_history_have_the_fields_of_the_types() {
    check("HistoryReply", &HistoryReply::default());
    check("Attempt", &Attempt::default());
    check("StoryStep", &StoryStep::default());
    check("LegSound", &LegSound::default());
    check("TrunkFiguresReply", &TrunkFiguresReply::default());
    check("TrunkSeries", &TrunkSeries::default());
    check("TrunkFigures", &TrunkFigures::default());
}

#[test]
fn the_schemas_of_fitness_have_the_fields_of_the_types() {
    check("HostFitness", &HostFitness::default());
    check("BgpOrder", &BgpOrder { stand_back_s: Some(1), ..Default::default() });
    check("BgpReply", &BgpReply::default());
}

#[test]
fn the_schemas_have_the_fields_of_the_types() {
    check(
        "StatusReply",
        &StatusReply {
            trunks_not_listed: Some(1),
            emergency_routes: Some(Default::default()),
            ..StatusReply::default()
        },
    );
    check("ConnectionsStatus", &ConnectionsStatus::default());
    check("ListenerStatus", &ListenerStatus { certificate_life_s: Some(1), ..Default::default() });
    check("AtRisk", &AtRisk::default());
    check("Peer", &Peer::default());
    check("Crossing", &Crossing::default());
    check("CrossingLag", &CrossingLag::default());
    check("LagRange", &LagRange::default());
    check("DatabaseStatus", &DatabaseStatus::default());
    check("DirectoryStatus", &DirectoryStatus::default());
    check("QueueStatus", &QueueStatus::default());
    check("SecretStatus", &SecretStatus::default());
    check("EventsStatus", &EventsStatus::default());
    check("StorageStatus", &StorageStatus::default());
    check("VoicemailReply", &VoicemailReply::default());
    check("VoicemailMessage", &VoicemailMessage::default());
    check("EngineStatus", &EngineStatus::default());
    check("Application", &Application::default());
    check("ApplicationsReply", &ApplicationsReply::default());
    check("Callbacks", &Callbacks::default());
    check("ToldReply", &ToldReply { unprotected: true, ..Default::default() });
    check("PortStatus", &PortStatus::default());
    check("PortAddress", &PortAddress::default());
    check("NextHop", &NextHop::default());
    check("TrunkStatus", &TrunkStatus::default());
    check("RelayStatus", &RelayStatus::default());
    check(
        "BalancerStatus",
        &BalancerStatus { move_failure: Some(String::new()), ..Default::default() },
    );
    check("EdgeEngine", &EdgeEngine::default());
    check("WitnessStatus", &WitnessStatus::default());
    check("ProbedSite", &ProbedSite::default());
    check("SiteHealth", &SiteHealth::default());
    check("Step", &Step::default());
    check("Observation", &Observation::default());
    check("SitesReply", &SitesReply::default());
    check("CallLine", &CallLine::default());
    check("CallsReply", &CallsReply::default());
    check("RegistrationsReply", &RegistrationsReply::default());
    check("RegisteredPhone", &RegisteredPhone { edges: vec![String::new()], ..Default::default() });
    check("CallStory", &CallStory::default());
    check("HintLine", &HintLine::default());
    check("HintDecision", &HintDecision::default());
    check("CrossedMark", &CrossedMark::default());
    check("CancelOrder", &CancelOrder::default());
    check("QuarantineLine", &QuarantineLine::default());
    check("QuarantineReply", &QuarantineReply::default());
    check("QuarantineStory", &QuarantineStory::default());
    check("StrikeLine", &StrikeLine::default());
    check("ConferencesReply", &ConferencesReply::default());
    check("ConferenceRoom", &ConferenceRoom::default());
    check("MixerStatus", &MixerStatus::default());
    check("StatisticsReply", &StatisticsReply::default());
    check("Outbound", &Outbound::default());
    check("Inbound", &Inbound::default());
    check("BackupReply", &BackupReply::default());
    check("DormantOfSite", &DormantOfSite::default());
}

#[test]
fn the_schemas_of_a_deployment_have_the_fields_of_the_types() {
    check("DeploymentOverview", &DeploymentOverview::default());
    check(
        "HostOverview",
        &HostOverview {
            edge: Some(String::new()),
            sole_way_to: vec![String::new()],
            ..Default::default()
        },
    );
    check("HostPart", &HostPart::default());
    check("Fault", &Fault::default());
    check("MachineStatus", &MachineStatus::default());
}

#[test]
fn the_schemas_of_orders_have_the_fields_of_the_types() {
    check("ActivateOrder", &ActivateOrder::default());
    check("EndOrder", &EndOrder::default());
    check("EndReply", &EndReply::default());
    check("EvacuateOrder", &EvacuateOrder::default());
    check("Evacuation", &Evacuation::default());
    check("ReturnOrder", &ReturnOrder::default());
    check("ReturnStatus", &ReturnStatus::default());
    check("RetargetOrder", &RetargetOrder::default());
    check("Retarget", &Retarget::default());
    check("SweepOrder", &SweepOrder::default());
    check("SweepStatus", &SweepStatus::default());
    check("BackupOrder", &BackupOrder { site: 1, force: true });
    check("ConfigOrder", &ConfigOrder::default());
    check("ConfigTicket", &ConfigTicket::default());
    check("ConfigReply", &ConfigReply::default());
    check("ConfigNote", &ConfigNote::default());
    check("ConfigDifference", &ConfigDifference::default());
    check("StopOrder", &StopOrder { site: 1 });
    check("ReplicationOrder", &ReplicationOrder { site: 1, on: true });
    check("SubscriptionStatus", &SubscriptionStatus::default());
    check("ResourcesReply", &ResourcesReply::default());
    check("ResourceLine", &ResourceLine::default());
    check(
        "StateReply",
        &StateReply { warning: Some(String::new()), unprotected: true, ..Default::default() },
    );
    check("OrderReply", &OrderReply::default());
    check("PartitionsReply", &PartitionsReply::default());
    check("Partition", &Partition::default());
    check("Replica", &Replica::default());
    check("Move", &Move::default());
    check("MoveOrder", &MoveOrder::default());
    check("ViewStatus", &ViewStatus::default());
    check("RouteReply", &RouteReply::default());
    check("RegionStatus", &RegionStatus::default());
    check("RouteOrder", &RouteOrder::default());
    check("ErrorReply", &ErrorReply { error: String::new() });
}

#[test]
fn the_schemas_of_numbers_have_the_fields_of_the_types() {
    check("HistoryReply", &HistoryReply::default());
    check("Attempt", &Attempt::default());
    check("Tried", &Tried::default());
    check("SipLine", &SipLine::default());
    check("CdrsReply", &CdrsReply::default());
    check("CdrLine", &CdrLine::default());
    check("CdrIds", &CdrIds::default());
    check("Census", &Census::default());
    check("Process", &Process::default());
    check("Answers", &Answers::default());
    check("Takeover", &Takeover::default());
    check("Need", &Need::default());
}

#[test]
fn the_schemas_of_the_console_have_the_fields_of_the_types() {
    check("SettingsReply", &SettingsReply::default());
    check("Overview", &Overview::default());
    check("Finding", &Finding::default());
    check("Work", &Work::default());
    check("SiteOverview", &SiteOverview::default());
    check("SiteNumbers", &SiteNumbers::default());
    check("ProcessOverview", &ProcessOverview::default());
    check("CallLeg", &CallLeg::default());
    check("TrunksReply", &TrunksReply::default());
    check("TrunkEntry", &TrunkEntry::default());
    check("TrunkOrder", &TrunkOrder::default());
    check("TrunkChange", &TrunkChange::default());
    check("KeyChange", &KeyChange::default());
    check("UsersReply", &UsersReply::default());
    check("UserLine", &UserLine::default());
    check("UserReference", &UserReference::default());
    check("UserReferences", &UserReferences::default());
    let (numbers, login) = (Some(Vec::new()), Some(String::new()));
    check(
        "UserSettings",
        &UserSettings {
            numbers,
            login,
            outside_minutes_per_day: Some(Some(1)),
            locked: Some(true),
            email: Some(String::new()),
            record: Some(true),
            display_name: Some(String::new()),
            ..UserSettings::default()
        },
    );
    check("OfficePhones", &OfficePhones::default());
    check("PhoneServer", &PhoneServer::default());
    check("OfficePhone", &OfficePhone::default());
    check("UserOrder", &UserOrder::default());
}

#[test]
fn a_map_by_site_survives_json() {
    let mut status = StatusReply::default();
    status.calls_dormant.insert(2, 10);
    status
        .at_risk
        .insert(2, AtRisk { calls: 1, in_set_up: 2, oldest_ms: 30, stopped: true, to_refill: 0 });
    let text = serde_json::to_string(&status).expect("plain data");
    assert!(text.contains(r#""calls_dormant":{"2":10}"#), "{text}");
    assert_eq!(serde_json::from_str::<StatusReply>(&text).expect("our own words"), status);
}

#[test]
fn a_quantile_is_the_end_of_its_range() {
    let range = |up_to_ms, calls| LagRange { up_to_ms, calls };
    let ranges = vec![range(Some(10), 0), range(Some(20), 98), range(Some(50), 1), range(None, 1)];
    let lag = CrossingLag { ranges, sum_ms: 0 };
    let told = [0, 500, 980, 981, 990, 991, 1_000].map(|share| lag.quantile_ms(share));
    assert_eq!(told, [Some(20), Some(20), Some(20), Some(50), Some(50), None, None]);
    assert_eq!(CrossingLag::default().quantile_ms(500), None);
}

#[test]
fn the_schemas_of_objects_have_the_fields_of_the_types() {
    check("OfficeObject", &OfficeObject::default());
    check("ObjectsPage", &ObjectsPage::default());
    check("ObjectBatch", &ObjectBatch::default());
    check("ObjectEdit", &ObjectEdit::default());
    check("ObjectsChanged", &ObjectsChanged::default());
    check("UndoOrder", &UndoOrder::default());
    check("RestoreOrder", &RestoreOrder::default());
    check("UndoReply", &UndoReply::default());
    check("GapsReply", &GapsReply::default());
    check("Gap", &Gap::default());
    check("ObjectsRefused", &ObjectsRefused::default());
    check("ObjectMistake", &ObjectMistake::default());
    check("ObjectChanges", &ObjectChanges::default());
    check("ObjectChange", &ObjectChange::default());
    check("TokenHolder", &TokenHolder::default());
    check("ObjectKinds", &ObjectKinds::default());
    check("ObjectKind", &ObjectKind::default());
    check("TenantFiles", &TenantFiles::default());
    check("TenantFile", &TenantFile::default());
}

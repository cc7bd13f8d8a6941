//! The names of the conditions. A test compares them with the alert rules and with the manual.

macro_rules! conditions {
    (
        with_own_rule { $($own:ident)* } others { $($other:ident)* } of_hosts { $($host:ident)* }
    ) => {
        /// One kind of finding.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Condition { $($own,)* $($other,)* $($host,)* }

        impl Condition {
            /// Those that Prometheus finds in the raw metrics, by a rule of the same name. The
            /// rule `RehomeCondition` reports all others.
            pub(crate) const WITH_OWN_RULE: &[&str] = &[$(stringify!($own)),*];
            pub(super) const NAMES: &[&str] =
                &[$(stringify!($own),)* $(stringify!($other),)* $(stringify!($host),)*];

            /// `None` for a name that only a newer release has.
            pub(super) fn named(name: &str) -> Option<Self> {
                let all = [$(Self::$own,)* $(Self::$other,)* $(Self::$host,)*];
                all.into_iter().find(|condition| condition.name() == name)
            }

            pub(crate) fn name(self) -> &'static str {
                Self::NAMES[self as usize]
            }
        }
    };
}

conditions! {
    with_own_rule {
        ProcessDown SiteDead SiteSuspected PeerAway CallsAtRisk Unprotected ProtectionIncomplete
        ProtectionLapses ProtectionDiffers TakeoverWouldNotFit NotServing EngineDown QueueAway
        QueueDamaged InboxGrows CertificateEnds CallsFail SetUpSlow Overload Defect NeedsNewer
        Quarantine AccountingFails RecordsNotSaved CdrsNotCopied RegistrationsNotKept NextHopDown
        TrunkNotRegistered RelayDown ApplicationFails ServiceSilent ServiceUnknown UsersStale
        DatabaseAway RecordingsAtRisk RecordingsLost ReplicasShort CoordinationAway TierConflict
        ProcessBusy FilesShort CaptureLoses OutsideCallsSurge
    }
    others {
        EmergencyNumberTaken NoEmergencyRoute LockedUserRings ObjectBroken UnsafeSettings
        SiteRecovering TrafficElsewhere NotSeenInFull OrderInForce NoBackup EngineWithoutState
        NoNextHop NoRelay MixerDown DiskShort SettingsDiffer BalancerAway WitnessAway FailoverOff
        SecretDiffers TrunkRefuses TrunkPoor MoveFails EventsNotStored MailFails
        SilentCalls HostDown LinkDown LineDown EdgeDown SiteUnfit RelayUnfit DiskFails DiskSlow
        PacketLoss ClockWrong ProbeNeverWorked LineInDoubt Blackout PasswordsGuessed CallsBarred
        BoundReached TrunkFull StorageShort ShareShort EventsShort OutOfDns
    }
    // The crate `deployment` finds these.
    of_hosts { HostAway HostFails DrillFails Crashes HostedApplicationFails }
}

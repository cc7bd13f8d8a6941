//! The help of each noun's verbs.

use clap::{Arg, Command};

use super::Noun;

/// What a verb does, and the arguments of its examples.
type OfVerb = (&'static str, &'static [&'static str]);

struct Help {
    /// The placeholder of the first argument, and its meaning.
    name: (&'static str, &'static str),
    list: OfVerb,
    add: OfVerb,
    set: OfVerb,
    remove: OfVerb,
    /// The common fields, each with its meaning.
    fields: &'static [(&'static str, &'static str)],
}

const TENANTS: Help = Help {
    name: ("DOMAIN", "The customer's SIP domain, which needs no DNS records"),
    list: ("Lists the tenants", &["", "--json"]),
    add: (
        "Adds a tenant that follows your routes, with caps on minutes and storage, and a login",
        &["acme.example display_name=Acme numbers=+49305550 number=+493055500"],
    ),
    set: (
        "Changes the fields that you name, and keeps the others",
        &["acme.example numbers=+49305550,+49305551", "acme.example suspended=true"],
    ),
    remove: (
        "Erases a suspended tenant with all its data. It shows the trunk legs that may be \
         unbilled, and asks first",
        &["acme.example", "acme.example --yes"],
    ),
    fields: &[
        ("display_name", "the customer's name"),
        ("numbers", "its public numbers, or the prefixes of its number blocks"),
        ("number", "the caller ID of users without a public number"),
        ("home_prefixes", "what its users may dial, such as +49,+43"),
        ("calls_max", "calls at once"),
        ("outside_minutes_per_day", "the cap on minutes through trunks, against fraud"),
        ("time_zone", "for opening hours, such as Europe/Berlin"),
        ("suspended", "true leaves it only emergency calls"),
    ],
};

const NUMBERS: Help = Help {
    name: ("NUMBER", "A public number with +, or an extension"),
    list: ("Lists the numbers, and where each rings", &["", "--tenant acme.example"]),
    add: (
        "Sends the calls for a number to a destination",
        &["+493055509 to=user:11 --tenant acme.example"],
    ),
    set: ("Changes where a number rings", &["+493055509 to=queue:700 --tenant acme.example"]),
    remove: ("Removes a number", &["+493055509 --tenant acme.example"]),
    fields: &[("to", "user:11, voicemail:11, group:sales, menu:main, queue:700, or a number")],
};

const TRUNKS: Help = Help {
    name: ("NAME", "The name by which routes know the trunk"),
    list: ("Lists the trunks", &["", "--json"]),
    add: (
        "Adds a carrier or a PBX. `rehome routes` then sends calls to a carrier",
        &[
            "carrier domain=sip.carrier.example format=+e164 shared=true",
            "spare domain=sip.spare.example user=acme password=@secret.txt register=true",
            "pbx registers_as=pbx blocks=+49305550 --tenant acme.example",
        ],
    ),
    set: ("Changes the fields that you name, and keeps the others", &["carrier from=192.0.2.0/28"]),
    remove: ("Removes a trunk that no route uses", &["spare"]),
    fields: &[
        ("domain", "the SIP domain or address of the other side"),
        ("transport", "udp, tcp or tls"),
        ("user, password", "the account at the carrier"),
        ("register", "true registers that account"),
        ("format", "how it wants numbers: +e164, e164, international or national"),
        ("number", "the caller ID of callers without a public number"),
        ("from", "further addresses that its calls come from"),
        ("shared", "true lets tenants use it"),
        ("blocks", "the numbers of a PBX, or their prefixes"),
        ("registers_as", "the user as whom a PBX logs in"),
    ],
};

const ROUTES: Help = Help {
    name: ("MATCH", "`default`, a prefix such as +49, a domain, or the route's name"),
    list: ("Lists the routes in the order in which calls try them", &["", "--tenant acme.example"]),
    add: (
        "Adds a route. Tenants follow yours, unless they have their own",
        &["default next_hop=carrier,spare", "+44 next_hop=spare --tenant acme.example"],
    ),
    set: ("Changes a route", &["default next_hop=spare,carrier"]),
    remove: ("Removes a route", &["+44 --tenant acme.example"]),
    fields: &[
        ("next_hop", "the trunks that are tried in turn"),
        ("table", "a prefix table that chooses the trunks"),
        ("relay", "when RTP passes the media relay: never, nat or always"),
    ],
};

const TOKENS: Help = Help {
    name: ("NAME", "The person or program that holds the token, as the history will name it"),
    list: ("Lists the named tokens, without their secrets", &[""]),
    add: (
        "Makes a token with the role that you name, and prints it once. Without --tenant it opens \
         all offices",
        &["grafana role=look", "ann role=administer --tenant acme.example"],
    ),
    set: ("Changes the role of a token", &["grafana role=operate"]),
    remove: ("Revokes a token at once", &["ann --tenant acme.example"]),
    fields: &[("role", "look, operate (also ends calls and fails over) or administer")],
};

impl Noun {
    fn help(self) -> &'static Help {
        match self {
            Self::Tenant => &TENANTS,
            Self::Number => &NUMBERS,
            Self::Trunk => &TRUNKS,
            Self::Route => &ROUTES,
            Self::Token => &TOKENS,
        }
    }

    /// Gives a verb the help that fits this noun.
    pub(in crate::command) fn describe(self, verb: Command) -> Command {
        let help = self.help();
        let ((about, examples), mut text) = match verb.get_name() {
            "list" => (help.list, String::new()),
            "add" => (help.add, help.common_fields()),
            "set" => (help.set, help.common_fields()),
            "remove" => (help.remove, String::new()),
            _ => return verb,
        };
        text += "Examples:";
        for arguments in examples {
            text +=
                format!("\n  rehome {} {} {arguments}", self.plural(), verb.get_name()).trim_end();
        }
        verb.about(about).after_help(text).mut_args(|argument| self.describe_argument(argument))
    }

    fn describe_argument(self, argument: Arg) -> Arg {
        let (placeholder, meaning) = self.help().name;
        match argument.get_id().as_str() {
            "name" => argument.value_name(placeholder).help(meaning),
            "tenant" => argument.hide(self == Self::Tenant),
            "yes" => argument.hide(self != Self::Tenant),
            _ => argument,
        }
    }
}

impl Help {
    fn common_fields(&self) -> String {
        let width = self.fields.iter().map(|(field, _)| field.len()).max().unwrap_or(0);
        let mut text = String::from("Common fields:\n");
        for (field, meaning) in self.fields {
            text += &format!("  {field:<width$}  {meaning}\n");
        }
        text + "\n"
    }
}

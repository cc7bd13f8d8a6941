//! The files of the console, which are part of the program.
//!
//! They hold no data, so they need no token. The page asks for one when the API does.

use axum::Router;
use axum::http::header;
use axum::routing::get;

/// The page runs only its own files, speaks only to its own address, and stands in no frame.
/// Trusted Types make the browser refuse every assignment of text as HTML.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    media-src blob:; connect-src 'self'; base-uri 'none'; form-action 'none'; \
    frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

macro_rules! files {
    ($($kind:literal: $($name:literal)+;)+) => {
        &[
            ("/", "text/html; charset=utf-8", include_str!("../../console/index.html")),
            $($(
                (
                    concat!("/console/", $name),
                    $kind,
                    include_str!(concat!("../../console/", $name)),
                ),
            )+)+
        ]
    };
}

/// Path, media type and content.
const FILES: &[(&str, &str, &str)] = files! {
    "image/svg+xml": "icon.svg";
    "text/css; charset=utf-8": "console.css" "customer/customer.css";
    "text/javascript; charset=utf-8": "customer/backup.js" "customer/calls.js"
        "customer/changes.js"
        "customer/controls.js" "customer/destinations.js" "customer/editor.js" "customer/forms.js"
        "customer/hours.js" "customer/legs.js" "customer/lists.js" "customer/main.js"
        "customer/map.js" "customer/office.js" "customer/phones.js" "customer/provider.js"
        "customer/rare.js" "customer/saving.js" "customer/sounds.js" "customer/stopping.js"
        "customer/switches.js" "customer/tenants.js" "customer/toggles.js" "customer/voicemail.js"
        "customer/ways.js" "customer/week.js";
    "text/javascript; charset=utf-8": "api.js" "calls.js" "charts.js" "conversation.js" "dialog.js"
        "dom.js" "end.js" "hosts.js" "machines.js" "main.js" "orders.js" "overview.js" "queues.js"
        "recent.js" "story.js" "trunk-figures.js" "trunks.js";
};

pub(super) fn routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    FILES.iter().fold(Router::new(), |router, &(path, kind, content)| {
        let headers = [
            (header::CONTENT_TYPE, kind),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            // After an upgrade, no browser may mix files of two versions.
            (header::CACHE_CONTROL, "no-cache"),
        ];
        router.route(path, get(move || std::future::ready((headers.clone(), content))))
    })
}

//! The file that a deployment has stored, and this process does not run yet. `rehome apply` has
//! checked it against the objects of that moment, so each later change is checked against it too.

use std::collections::BTreeSet;

use node_config::offices::Catalog;
use node_config::secrets::Secret;
use node_config::sections::member::DERIVED_BEGINS;
use node_config::source::Source;
use office::{OPERATOR, Order};

use crate::directory::Tables;

/// The offices that an order touches, as they will be with that file; `None` if no file is coming.
pub(super) fn catalog(
    log: &Tables<'_>,
    present: &Catalog,
    order: &Order,
) -> rusqlite::Result<Option<Catalog>> {
    let running = &present.file().source;
    let Some((own, derived)) = running.whole().rsplit_once(DERIVED_BEGINS) else { return Ok(None) };
    let Some(stored) = log.text_of_file()?.filter(|text| text != own) else { return Ok(None) };
    let text = Secret(format!("{stored}{DERIVED_BEGINS}{derived}"));
    let source = Source { text, current: Default::default(), ..running.clone() };
    // A file that fails its check may never come, and must not hold the objects up.
    let Ok((file, _)) = node_config::examine_running(source) else { return Ok(None) };
    let edited = order.edits.iter().map(|edit| edit.address.tenant.as_str());
    let tenants: BTreeSet<_> = edited.chain([OPERATOR]).collect();
    let offices = tenants.into_iter().filter_map(|tenant| present.stored().get(tenant));
    let offices = offices.map(|office| office::Office::clone(office));
    Ok(Some(Catalog::new(&file, offices.collect())))
}

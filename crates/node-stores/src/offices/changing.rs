//! Carries an order out. It is checked while others may write, and stored if none of them has
//! touched what the check has read.

use directory::Log as _;
use node_config::Config;
use node_config::offices::Catalog;
use office::{Address, Cause, Kind, Mistake, Order, Prepared, Refusal, Step};

use super::judge::{Judge, OverFile};
use super::{ChangeError, Changed, Offices, coming, following, take_news, writable};
use crate::directory::Tables;
use crate::users::aftermath::Aftermath;

/// So often is an order checked without the directory's lock. After that it is checked under it.
const OPTIMISTIC_ATTEMPTS: usize = 3;

struct Checker<'a> {
    order: &'a Order,
    over_file: OverFile,
    /// The life of the tenant whose token was admitted.
    life: Option<u32>,
}

/// An order that has passed.
struct Checked {
    prepared: Prepared,
    aftermath: Aftermath,
    warnings: Vec<Mistake>,
    /// The file that a deployment had stored at that time.
    file: Option<String>,
}

type Verdict<T> = rusqlite::Result<Result<T, Refusal>>;

impl Offices {
    /// Checks and stores an order. With `adopts`, an object may take the place of an entry of the
    /// file.
    pub fn change(&mut self, order: &Order, adopts: bool) -> Result<Changed, ChangeError> {
        self.carry_out(order, if adopts { OverFile::Adopts } else { OverFile::Refused })
    }

    /// Stores the objects that replace entries of the file. `next` is the file without those.
    pub fn adopt(&mut self, order: &Order, next: &Config) -> Result<Changed, ChangeError> {
        let mut with_next = Self::open(next).map_err(ChangeError::Store)?;
        let changed = with_next.carry_out(order, OverFile::Replaces)?;
        self.catch_up().map_err(ChangeError::Store)?;
        Ok(changed)
    }

    pub(super) fn carry_out(
        &mut self,
        order: &Order,
        over_file: OverFile,
    ) -> Result<Changed, ChangeError> {
        writable(&self.catalog, self.store.as_ref())?;
        let checker = Checker {
            order,
            over_file,
            life: order.scope.as_ref().map(|tenant| self.catalog.office(tenant).life.number),
        };
        let mut attempts = 0;
        let changed = loop {
            attempts += 1;
            if let Some(changed) = self.attempt(&checker, attempts == OPTIMISTIC_ATTEMPTS)? {
                break changed;
            }
        };
        self.catch_up().map_err(ChangeError::Store)?;
        Ok(changed)
    }

    /// `None` if another change has come between, and this is not the last attempt.
    fn attempt(
        &mut self,
        checker: &Checker<'_>,
        is_last: bool,
    ) -> Result<Option<Changed>, ChangeError> {
        let Self { catalog, store, position, .. } = self;
        let store = store.as_ref().expect("the directory was found writable");
        let read = store.read(|log| {
            take_news(log, catalog, position)?;
            checker.check(log, catalog)
        });
        let mut checked = read.map_err(ChangeError::Store)?.map_err(ChangeError::Refused)?;
        if checker.order.is_dry_run {
            let steps = checked.prepared.steps;
            return Ok(Some(Changed { steps, warnings: checked.warnings, position: *position }));
        }
        let written = store.change(|log| {
            if take_news(log, catalog, position)? || log.text_of_file()? != checked.file {
                if !is_last {
                    return Ok(Ok(None));
                }
                match checker.check(log, catalog)? {
                    Ok(again) => checked = again,
                    Err(refusal) => return Ok(Err(refusal)),
                }
            }
            checked.aftermath.write(log, &checker.order.author)?;
            let steps = checked.prepared.write(log, &checker.order.author)?;
            Ok(Ok(Some(Changed { steps, warnings: checked.warnings, position: log.end()? })))
        });
        let changed = written.map_err(ChangeError::Store)?.map_err(ChangeError::Refused)?;
        if changed.iter().flat_map(|changed| &changed.steps).any(Step::is_erasure) {
            store.drop_old_pages();
        }
        Ok(changed)
    }
}

impl Checker<'_> {
    fn check(&self, log: &Tables<'_>, catalog: &Catalog) -> Verdict<Checked> {
        if let Some(tenant) = &self.order.scope
            && self.life != Some(catalog.office(tenant).life.number)
        {
            let address = Address::new(tenant, Kind::Tenant, "");
            let mistake = Mistake::new(&address, "", "it has been erased meanwhile", "");
            return Ok(Err(mistake.refusal(Cause::Missing)));
        }
        if matches!(self.over_file, OverFile::Refused | OverFile::Adopts)
            && let Some(coming) = coming::catalog(log, catalog, self.order)?
            && let Err(refusal) = self.check_with(log, &coming)?
        {
            return Ok(Err(refusal));
        }
        self.check_with(log, catalog)
    }

    fn check_with(&self, log: &Tables<'_>, catalog: &Catalog) -> Verdict<Checked> {
        let mut judge = Judge::new(catalog, self.order, self.over_file);
        let prepared = office::prepare(log, catalog.claims(), &mut judge, self.order)?;
        if let Ok(prepared) = &prepared
            && let Some(refusal) = following::objection_of_0_5(log, &prepared.steps)?
        {
            return Ok(Err(refusal));
        }
        let file = log.text_of_file()?;
        Ok(prepared.map(|prepared| Checked {
            prepared,
            aftermath: judge.aftermath,
            warnings: judge.warnings,
            file,
        }))
    }
}

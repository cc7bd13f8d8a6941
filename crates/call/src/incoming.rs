//! Takes each request, response and timeout to its transaction, and from there to a role, a record
//! or an application.

pub(crate) mod ack_cancel;
pub(crate) mod in_dialog;
pub(crate) mod register;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod timeouts;

//! Which errors of PostgreSQL and SQLite reject a question, and which are worth another try.

use rusqlite::ErrorCode;

use super::{Failure, shortened, with_causes};

impl From<tokio_postgres::Error> for Failure {
    fn from(error: tokio_postgres::Error) -> Self {
        // Values that do not fit, constraints, and `RAISE EXCEPTION`.
        let is_of_question = |code: &str| matches!(code.get(..2), Some("22" | "23" | "P0"));
        match error.as_db_error().filter(|said| is_of_question(said.code().code())) {
            Some(said) => Self::Rejected(shortened(said.message().as_bytes())),
            None => Self::Silent(with_causes(&error)),
        }
    }
}

impl From<rusqlite::Error> for Failure {
    fn from(error: rusqlite::Error) -> Self {
        let why = shortened(error.to_string().as_bytes());
        match error.sqlite_error_code() {
            Some(ErrorCode::ConstraintViolation | ErrorCode::TypeMismatch | ErrorCode::TooBig) => {
                Self::Rejected(why)
            }
            _ => Self::Silent(why),
        }
    }
}

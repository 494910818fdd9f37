//! `kubectl pipeline`.

mod commands;

//! Prints the client's errors. Only there does it tell why a consumer has ended.

use std::{
    io::Write,
    sync::atomic::{AtomicBool, Ordering::SeqCst},
};

static RESET: AtomicBool = AtomicBool::new(false);

pub fn init() {
    env_logger::Builder::new()
        .filter_level(log::LevelFilter::Error)
        .format(|out, record| {
            let line = record.args().to_string();
            RESET.fetch_or(line.contains("not retryable") && line.contains("ConnectionReset"), SeqCst);
            writeln!(out, "client: {line}")
        })
        .init();
}

pub fn gave_up_on_reset() -> bool {
    RESET.load(SeqCst)
}

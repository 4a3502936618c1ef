//! Runs the checks side by side, then the one that kills a broker: checks [PREFIX]

mod case;
mod client_log;
mod messaging;
mod schemas;

use std::{env, future::Future, process::ExitCode, time::Duration};

use futures::future::{join_all, FutureExt, LocalBoxFuture};

use case::{Case, Outcome};

/// Prints its verdict, and is true unless it failed.
type Check = LocalBoxFuture<'static, bool>;

fn check<F: Future<Output = Outcome>>(name: &'static str, body: impl FnOnce(Case) -> F + 'static) -> Check {
    async move {
        if !name.starts_with(&env::args().nth(1).unwrap_or_default()) {
            return true;
        }
        let run = async { body(Case::new(name).await?).await };
        let outcome = tokio::time::timeout(Duration::from_secs(180), run).await;
        let outcome = outcome.unwrap_or_else(|_| Err("no end after 3 minutes".into()));
        match &outcome {
            Ok(()) => println!("PASS {name}"),
            Err(why) => println!("FAIL {name}: {}", why.to_string().replace('\n', " ")),
        }
        outcome.is_ok()
    }
    .boxed_local()
}

#[tokio::main]
async fn main() -> ExitCode {
    client_log::init();
    let mut passed = join_all(messaging::checks().into_iter().chain(schemas::checks())).await;
    if env::var("KILL_URL").unwrap_or_default().is_empty() {
        println!("SKIP reconnect/broker-killed: an outside server cannot be killed");
    } else {
        passed.push(check("reconnect/broker-killed", messaging::reconnect).await);
    }
    ExitCode::from(u8::from(passed.contains(&false)))
}

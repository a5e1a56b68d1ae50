//! Passes the labs' events to your server. You need not read or change the adapter's files.
//! `huffleraft lab book lab-protocol` describes what they do.

#[macro_use]
mod adapter {
    #[macro_use]
    mod macros;
    pub mod host;
    pub mod stacks;
}
mod messages;
mod raft;

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::rc::Rc;

use adapter::host::{Effects, Host};
use adapter::stacks;
use json::Json;
use raft::Server;

/// Lets a server build without the method of stage 7. Its own method takes precedence.
#[allow(dead_code)]
trait WithoutMembership {
    fn on_change(&mut self, _voters: Vec<u64>) -> bool {
        panic!("stage 7 needs the public method Server::on_change")
    }
}

impl WithoutMembership for Server {}

fn main() -> io::Result<()> {
    stacks::install_handlers();
    let mut servers = BTreeMap::new();
    let effects = Rc::new(Effects::default());
    for line in io::stdin().lines() {
        let event = Json::parse(&line?);
        stacks::set_traced(event.get("trace"));
        let outcome = stacks::catch(|| handle(&event, &mut servers, &effects));
        let effects = effects.take();
        let response = match outcome {
            Ok(response) => response.with("effects", Json::List(effects)),
            Err(response) => response.with("effects", Json::Null),
        };
        let line = response
            .with_value("id", &event.get::<u64>("id"))
            .into_line();
        io::stdout().write_all(line.as_bytes())?;
        io::stdout().flush()?;
    }
    Ok(())
}

/// Returns the response to `event`, without its id and its effects.
fn handle(event: &Json, servers: &mut BTreeMap<u64, Server>, effects: &Rc<Effects>) -> Json {
    let (id, response) = (event.get("server"), Json::object());
    match (event.get::<String>("event").as_str(), servers.get_mut(&id)) {
        ("hello", _) => return response.with_value("protocol", &1),
        ("start", _) => {
            let (peers, voters) = (event.get("peers"), event.get("voters"));
            let host = Host::new(id, peers, voters, event.get("seed"), effects.clone());
            servers.insert(id, Server::new(host, event.get("saved")));
        }
        ("timeout", Some(server)) => server.on_timeout(&event.get::<String>("timer")),
        ("message", Some(server)) => server.on_message(event.get("sender"), event.get("message")),
        ("snapshot", Some(server)) => server.on_snapshot(event.get("snapshot")),
        ("command", Some(server)) => {
            return response.with_value("accepted", &server.on_command(event.get("command")));
        }
        ("read", Some(server)) => {
            return response.with_value("accepted", &server.on_read(event.get("read")));
        }
        ("change", Some(server)) => {
            return response.with_value("accepted", &server.on_change(event.get("voters")));
        }
        (other, _) => panic!("unexpected event {other}"),
    }
    response
}

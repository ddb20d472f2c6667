//! The receiver of a webhook, on loopback.

use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
};

use serde_json::Value;

pub struct Receiver {
    pub url: String,
    /// The status of its answers, and the bodies that it has accepted.
    shared: Arc<Mutex<(u16, Vec<String>)>>,
}

impl Receiver {
    /// The secret part of its URL.
    pub const PATH: &str = "/hooks/never-shown";

    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}{}", listener.local_addr().unwrap(), Self::PATH);
        let shared = Arc::new(Mutex::new((200, Vec::new())));
        let served = shared.clone();
        // A sender may be killed in the middle of its request.
        thread::spawn(move || listener.incoming().flatten().for_each(|it| drop(serve(&it, &served))));
        Self { url, shared }
    }

    pub fn answer(&self, status: u16) {
        self.shared.lock().unwrap().0 = status;
    }

    pub fn bodies(&self) -> Vec<String> {
        self.shared.lock().unwrap().1.clone()
    }

    /// The first accepted event of this kind for each id, or start of an id. Else what is missing.
    pub fn find(&self, kind: &str, ids: &[&str]) -> Result<Vec<Value>, String> {
        let bodies =
            Vec::from_iter(self.bodies().iter().map(|it| serde_json::from_str::<Value>(it).unwrap()));
        let events = bodies.iter().flat_map(|body| body["events"].as_array().unwrap());
        let events = events.filter(|event| event["event"] == kind);
        let id_of = |event: &Value| event["fields"]["id"].as_str().unwrap().to_owned();
        let find = |id: &&str| {
            let found = events.clone().find(|event| id_of(event).starts_with(id)).cloned();
            found.ok_or_else(|| format!("{id} is not among {:?}", Vec::from_iter(events.clone().map(id_of))))
        };
        ids.iter().map(find).collect()
    }
}

fn serve(mut stream: &TcpStream, shared: &Mutex<(u16, Vec<String>)>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let head = Vec::from_iter((&mut reader).lines().map_while(Result::ok).take_while(|it| !it.is_empty()));
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.ok_or(io::ErrorKind::InvalidData)?];
    reader.read_exact(&mut body)?;
    let (status, bodies) = &mut *shared.lock().unwrap();
    let status = if head[0] == format!("POST {} HTTP/1.1", Receiver::PATH) { *status } else { 404 };
    bodies.extend((status == 200).then(|| String::from_utf8(body).unwrap()));
    write!(stream, "HTTP/1.1 {status} \r\ncontent-length: 0\r\n\r\n")
}

//! `asterctl top`

use std::{
    io::{self, IsTerminal as _},
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result};
use clap::Args;
use ratatui::{
    DefaultTerminal,
    crossterm::event::{self, Event},
};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, interval},
};

use crate::{
    connection::ConnectionArgs,
    exit::usage,
    output,
    top::{KeyAction, Screen, Tab, frame, poller::Poller},
};

/// Show controllers, alarms, networks, hosts, events and VMs live.
///
/// Works with any controller. Loads only the open tab, and over a slow link less often than --every. Problems
/// are coloured, unless NO_COLOR is set.
///
/// Keys: Tab or 1 to 5 select a tab; arrows, PgUp, PgDn, Home and End move; s sorts by the next column; r
/// reverses the order; / filters (Enter keeps the filter, Esc clears it); q quits.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl top
  asterctl top hosts --filter p1/
  asterctl top networks --once | grep blue")]
pub struct Top {
    /// Tab to open
    #[arg(value_enum, default_value_t)]
    tab: Tab,

    /// Show only rows that contain this text
    #[arg(long, value_name = "TEXT", default_value = "")]
    filter: String,

    /// Refresh interval
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = crate::args::duration)]
    every: Duration,

    /// Print all rows once as text, and exit
    #[arg(long)]
    once: bool,
}

impl Top {
    pub async fn run(self, connection: &ConnectionArgs) -> Result<()> {
        let has_terminal = io::stdout().is_terminal() && io::stdin().is_terminal();
        if !self.once && !has_terminal {
            return Err(usage(
                "top needs a terminal: `asterctl top --once` prints one frame, `asterctl status -o json` prints JSON",
            ));
        }
        let mut poller = Poller::new(connection.client()?);
        let mut screen = Screen::of(self.tab, self.filter);
        if self.once {
            screen.update(Ok(poller.poll(self.tab).await?), Instant::now());
            return output::data(&frame::text(&screen, Instant::now()));
        }
        let (shown, open_tab) = watch::channel(self.tab);
        let (answer, answers) = mpsc::channel(1);
        let mut terminal = ratatui::try_init().context("setting up the terminal")?;
        let ended = tokio::select! {
            ended = watch_live(&mut terminal, screen, &shown, answers) => ended,
            // The poller ends only when the receiver is dropped.
            () = poller.run(self.every, open_tab, answer) => Ok(()),
        };
        ratatui::restore();
        ended
    }
}

async fn watch_live(
    terminal: &mut DefaultTerminal,
    mut screen: Screen,
    shown: &watch::Sender<Tab>,
    mut answers: mpsc::Receiver<Result<crate::top::Answer>>,
) -> Result<()> {
    let mut events = terminal_events()?;
    // Redraw every second to update the age of the data.
    let mut seconds = interval(Duration::from_secs(1));
    loop {
        terminal.draw(|frame| frame::draw(&screen, Instant::now(), frame.area(), frame.buffer_mut()))?;
        tokio::select! {
            event = events.recv() => match event.context("the terminal was closed")?? {
                Event::Key(key) => {
                    let room = frame::room(&screen, terminal.get_frame().area());
                    if screen.press(key, room) == KeyAction::Quit {
                        return Ok(());
                    }
                    shown.send_if_modified(|tab| std::mem::replace(tab, screen.tab) != screen.tab);
                }
                // The loop redraws after every event.
                Event::Resize(..) | Event::FocusGained | Event::FocusLost | Event::Mouse(_) | Event::Paste(_) => {}
            },
            Some(answer) = answers.recv() => screen.update(answer, Instant::now()),
            _ = seconds.tick() => {}
        }
    }
}

/// Reads terminal events in a separate thread, which ends with the process.
fn terminal_events() -> Result<mpsc::Receiver<io::Result<Event>>> {
    let (sender, events) = mpsc::channel(16);
    let read = move || {
        loop {
            let event = event::read();
            let is_over = event.is_err();
            if sender.blocking_send(event).is_err() || is_over {
                return;
            }
        }
    };
    thread::Builder::new().name("keys".to_owned()).spawn(read).context("starting a thread")?;
    Ok(events)
}

//! What a simulated cluster does, in the scenarios of `scenarios/tests/cases`.

mod all_cases;
mod clients;
mod failover;
mod fencing;
mod isr;
mod lag;
mod outages;
mod producers;
mod settling;
mod timers;
mod timestamps;

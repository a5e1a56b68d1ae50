//! Lets the labs quote the line that called the host, panicked or hangs.

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};

use json::Json;

thread_local! {
    static IS_TRACED: Cell<bool> = const { Cell::new(false) };
    static PANIC_STACK: Cell<String> = const { Cell::new(String::new()) };
}

pub fn set_traced(is_traced: bool) {
    IS_TRACED.with(|cell| cell.set(is_traced));
}

fn capture() -> Option<String> {
    IS_TRACED
        .with(Cell::get)
        .then(|| Backtrace::force_capture().to_string())
}

/// Adds the stack to `effect`, if the event asks for that.
pub fn attach(effect: Json) -> Json {
    match capture() {
        Some(stack) => effect.with_text("stack", &stack),
        None => effect,
    }
}

/// Calls `handle`, and turns a panic into a response.
pub fn catch(handle: impl FnOnce() -> Json) -> Result<Json, Json> {
    panic::catch_unwind(AssertUnwindSafe(handle)).map_err(|cause| {
        let formatted = cause.downcast_ref::<String>().map(String::as_str);
        let error = match formatted.or(cause.downcast_ref().copied()) {
            Some(text) if text.starts_with("not yet implemented") => "not written yet",
            text => text.unwrap_or("a value that is not a string"),
        };
        Json::object()
            .with_text("error", error)
            .with_text("stack", &PANIC_STACK.with(Cell::take))
    })
}

pub fn install_handlers() {
    panic::set_hook(Box::new(|info| {
        let stack = capture().or(info.location().map(ToString::to_string));
        PANIC_STACK.with(|cell| cell.set(stack.unwrap_or_default()));
    }));
    #[cfg(unix)]
    print_stack_on_interrupt();
}

#[cfg(unix)]
fn print_stack_on_interrupt() {
    const SIGINT: i32 = 2;
    const STDERR: i32 = 2;
    extern "C" {
        fn signal(number: i32, handler: extern "C" fn(i32)) -> usize;
        fn write(file: i32, bytes: *const u8, count: usize) -> isize;
        fn _exit(code: i32) -> !;
    }
    // A signal handler should not allocate. But the labs are about to kill this process, so at
    // worst they get no stack. It avoids `eprintln!`, which the signal may have interrupted.
    extern "C" fn handler(_: i32) {
        let stack = capture().unwrap_or_default();
        // SAFETY: the pointer and the length are those of a live string.
        unsafe {
            write(STDERR, stack.as_ptr(), stack.len());
            _exit(130)
        }
    }
    // SAFETY: the handler has the signature that C expects, and never returns.
    unsafe { signal(SIGINT, handler) };
}

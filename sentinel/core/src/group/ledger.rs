//! A wrapper for state that must survive a crash, which makes it hard to forget to save a change.
//!
//! Reading is unrestricted. A change returns an [`Unsaved`] token, which the caller must pass to the code that persists
//! the state. Ignoring the token causes a compiler warning. Only [`Ledger::note`] bypasses this, for data that may be
//! lost.

use std::ops::Deref;

/// State that must survive a crash.
#[derive(Debug)]
pub(crate) struct Ledger<S>(S);

/// A token for a change that has not been saved yet.
#[derive(Debug)]
#[must_use = "a change that is not written is forgotten in a crash"]
pub(crate) struct Unsaved(());

impl Unsaved {
    /// Combines two changes that are saved together.
    pub(crate) fn and(self, other: Self) -> Self {
        other.settle();
        self
    }

    /// Consumes the token, because the state is being written or did not change after all.
    pub(crate) fn settle(self) {
        let Self(()) = self;
    }
}

impl<S> Ledger<S> {
    /// Wraps restored or initial state.
    pub(crate) fn new(kept: S) -> Self {
        Self(kept)
    }

    /// Changes the state.
    pub(crate) fn change(&mut self, change: impl FnOnce(&mut S)) -> Unsaved {
        change(&mut self.0);
        Unsaved(())
    }

    /// Like [`Self::change`], for a change that returns a result, such as a refusal.
    pub(crate) fn offer<T>(&mut self, change: impl FnOnce(&mut S) -> T) -> (T, Unsaved) {
        (change(&mut self.0), Unsaved(()))
    }

    /// Makes a change that need not be saved, because the information will be received again.
    pub(crate) fn note<T>(&mut self, note: impl FnOnce(&mut S) -> T) -> T {
        note(&mut self.0)
    }
}

impl<S> Deref for Ledger<S> {
    type Target = S;

    fn deref(&self) -> &S {
        &self.0
    }
}

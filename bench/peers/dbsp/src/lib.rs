//! The circuits. They take minutes to compile, so they are a library, apart from the program that runs them.

mod queries;
mod tables;
mod view;

pub use queries::{q03, q09, q18};
pub use tables::Tables;
pub use view::View;

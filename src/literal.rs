//! Struct literals for the model's `#[non_exhaustive]` types, which Rust allows only inside their own crate.

/// Like a struct literal that ends in `..Default::default()`.
macro_rules! with_defaults {
    ($type:ident { $($field:ident $(: $value:expr)?),+ $(,)? }) => {{
        let mut built = $type::default();
        $(built.$field = with_defaults!(@value $field $($value)?);)+
        built
    }};
    (@value $field:ident) => { $field };
    (@value $field:ident $value:expr) => { $value };
}

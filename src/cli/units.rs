//! Times and amounts for people.

pub(crate) fn time(seconds: f64) -> String {
    match seconds {
        s if s < 10.0 => format!("{s:.1} s"),
        s if s < 120.0 => format!("{s:.0} s"),
        s if s < 7200.0 => format!("{:.0} min", s / 60.0),
        s if s < 172_800.0 => format!("{:.0} h", s / 3600.0),
        s => format!("{:.0} d", s / 86_400.0),
    }
}

pub(crate) fn amount(mut bytes: f64) -> String {
    for unit in ["B", "kB", "MB"] {
        if bytes < 1000.0 {
            return format!("{bytes:.0} {unit}");
        }
        bytes /= 1000.0;
    }
    format!("{bytes:.0} GB")
}

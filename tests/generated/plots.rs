//! The pictures of how long clients are without a master, drawn from the tables in the measurements.

use super::{check, read};

const BLUE: &str = "#2680c2";
const GREY: &str = "#9aa5b1";
/// Where bars begin, how long the longest may be, and how far they are apart. Pixels.
const LEFT: f64 = 220.0;
const LENGTH: f64 = 400.0;
const STEP: u32 = 32;

/// A picture of some rows of a table.
struct Plot {
    file: &'static str,
    title: &'static str,
    /// Which of the numbers in the rest of a row are its median and its maximum, from 0.
    numbers: [usize; 2],
    /// How each row begins, what it is called in the picture, and its colour.
    rows: &'static [(&'static str, &'static str, &'static str)],
}

const PLOTS: [Plot; 4] = [
    Plot {
        file: "outage",
        title: "Write gap after killing the master",
        numbers: [1, 2],
        rows: &[
            ("Pipeline, 0 MB, kill | 20", "Duke", BLUE),
            ("Sentinel, 0 MB, kill | 20", "Redis Sentinel", GREY),
        ],
    },
    Plot {
        file: "secured",
        title: "Write gap with and without TLS and a password",
        numbers: [1, 2],
        rows: &[
            ("Master killed, default", "Kill, default", GREY),
            ("Master killed, secured", "Kill, secured", BLUE),
            ("Switchover, default", "Switchover, default", GREY),
            ("Switchover, secured", "Switchover, secured", BLUE),
        ],
    },
    Plot {
        file: "frozen",
        title: "Time to replace a frozen master, by down-after",
        numbers: [2, 3],
        rows: &[
            ("SIGSTOP | 200 | Duke", "200 ms, Duke", BLUE),
            ("SIGSTOP | 200 | Sentinel", "200 ms, Redis Sentinel", GREY),
            ("SIGSTOP | 1000 | Duke", "1 s, Duke", BLUE),
            ("SIGSTOP | 1000 | Sentinel", "1 s, Redis Sentinel", GREY),
            ("SIGSTOP | 5000 | Duke", "5 s, Duke", BLUE),
            ("SIGSTOP | 5000 | Sentinel", "5 s, Redis Sentinel", GREY),
        ],
    },
    Plot {
        file: "moves",
        title: "Write gap in 500 switchovers",
        numbers: [1, 3],
        rows: &[
            ("managed | Redis 7.0.15", "Managed, Redis 7.0", BLUE),
            ("managed | Redis 8.0.2", "Managed, Redis 8.0", BLUE),
            ("managed | Valkey 8.1.1", "Managed, Valkey 8.1", BLUE),
            ("standalone | Redis 7.0.15", "Standalone, Redis 7.0", GREY),
            ("standalone | Redis 8.0.2", "Standalone, Redis 8.0", GREY),
            ("standalone | Valkey 8.1.1", "Standalone, Valkey 8.1", GREY),
        ],
    },
];

impl Plot {
    /// The median and the maximum of a row, in milliseconds.
    fn figures(&self, tables: &str, row: &str) -> [f64; 2] {
        let start = format!("| {row} |");
        let rest = tables.lines().find_map(|line| line.strip_prefix(&start));
        let rest = rest.unwrap_or_else(|| panic!("no table has a row {row:?}"));
        let words = rest.split([' ', '(', ')']);
        let numbers: Vec<f64> = words.filter_map(|word| word.parse().ok()).collect();
        self.numbers.map(|index| numbers[index])
    }

    fn svg(&self, tables: &str) -> String {
        let maxima = self
            .rows
            .iter()
            .map(|(row, ..)| self.figures(tables, row)[1]);
        let longest = maxima.fold(1.0, f64::max);
        let scaled = |milliseconds: f64| (milliseconds * LENGTH / longest).max(2.0).round();
        let (mut bars, mut y) = (Vec::new(), 44);
        for (row, name, colour) in self.rows {
            let [median, max] = self.figures(tables, row);
            let (bar, line) = (scaled(median), LEFT + scaled(max));
            let (middle, text, after) = (y + 12, y + 17, line + 10.0);
            bars.push(format!(
                "  <text x=\"16\" y=\"{text}\" font-weight=\"bold\">{name}</text>\n  \
                 <path d=\"M{LEFT} {middle}H{line}\" stroke=\"{colour}\" stroke-width=\"2\"/>\n  \
                 <rect x=\"{LEFT}\" y=\"{y}\" width=\"{bar}\" height=\"24\" rx=\"2\" fill=\"{colour}\"/>\n  \
                 <text x=\"{after}\" y=\"{text}\">{median} ms, at most {max}</text>\n"
            ));
            y += STEP;
        }
        let (title, bars, height) = (self.title, bars.concat(), y + 8);
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 800 {height}\" role=\"img\" font-family=\"sans-serif\" \
             font-size=\"13\" fill=\"#1f2933\">\n  <title>{title}</title>\n  \
             <rect width=\"800\" height=\"{height}\" rx=\"8\" fill=\"#fff\"/>\n  \
             <text x=\"16\" y=\"26\" fill=\"#52606d\">{title}; median (bar) and longest (line)</text>\n{bars}</svg>\n"
        )
    }
}

#[test]
fn the_plots_of_the_measurements_are_current() {
    let tables = read("docs/measurements.md");
    for plot in PLOTS {
        check(
            &format!("docs/picture/{}.svg", plot.file),
            &plot.svg(&tables),
        );
    }
}

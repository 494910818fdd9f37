//! Translations of hand-made input. The mover's process tests compare real servers.

use crc_fast::CrcAlgorithm;

use crate::encoding::write_text;
use crate::resp::encode;
use crate::{Commands, Error, HELD_BYTES_MAX, Snapshot, Valkey, library};

const MARK: &str = "0123456789012345678901234567890123456789";
/// An empty stream with one group, up to where the layouts of Redis 8.6 and 8.8 differ from the common one.
const STREAM: &[u8] = b"\x01s\0\0\x05\0\0\0\0\0\x05\x01\x01g\x05\0\x05\0\0";

fn sealed(header: &[u8], entries: &[u8]) -> Vec<u8> {
    let data = [header, entries, b"\xff"].concat();
    let checksum = crc_fast::checksum(CrcAlgorithm::Crc64Redis, &data);
    [data, checksum.to_le_bytes().to_vec()].concat()
}

fn translate_file(file: &[u8], piece: usize, valkey: Valkey) -> Result<Vec<u8>, Error> {
    let (mut snapshot, mut output) = (Snapshot::file(valkey), Vec::new());
    for mut input in file.chunks(piece) {
        snapshot.push(&mut input, &mut output)?;
    }
    snapshot.finish().map(|()| output)
}

fn resp(commands: &str) -> Vec<u8> {
    let command = |text: &str| encode(&text.split(' ').map(str::as_bytes).collect::<Vec<_>>());
    commands.split("; ").flat_map(command).collect()
}

fn translate(mut commands: Commands, stream: &[u8], piece: usize) -> Result<Vec<u8>, Error> {
    let mut output = Vec::new();
    for input in stream.chunks(piece) {
        commands.push(input, &mut output)?;
    }
    commands.finish(&mut output).map(|()| output)
}

fn aligned(stream: &[u8]) -> Result<Vec<u8>, Error> {
    translate(Commands::aligned(Valkey::V9_1), stream, 1 << 16)
}

#[test]
fn entries_get_valkeys_layout_and_damage_is_always_found() {
    let deadline = |time: i64| time.to_le_bytes();
    let hash = [
        &b"\x16\x01h\x02\x01a\x02-2"[..],
        &deadline(1000),
        b"\x01b\x01x",
        &deadline(-1),
    ]
    .concat();
    let listpack =
        b"\x18\x18\0\0\0\x06\0\x81a\x02\xdf\xfe\x02\xc3\xe8\x02\x81b\x02\x81x\x02\0\x01\xff";
    let stream = [b"\x15", STREAM].concat();
    for (entries, expected) in [
        (
            [
                &b"\x18\x01h"[..],
                &deadline(990),
                b"\x02\x0b\x01a\x02-2\0\x01b\x01x",
            ]
            .concat(),
            hash.clone(),
        ),
        (
            [&b"\x19\x01h"[..], &deadline(1000), listpack].concat(),
            hash,
        ),
        (
            [b"\x1a", STREAM, b"\x05\x05\x01\x01p\0\x03\x02"].concat(),
            stream.clone(),
        ),
        ([b"\x1b", STREAM, b"\0\x05\x05\0\0\0"].concat(), stream),
        // A slot's size, and a module without data.
        (
            b"\xf4\x01\x02\x03\xf7\x09\x02\x02\x02\0\0\0\x01k\xc0\x07".to_vec(),
            b"\0\x01k\xc0\x07".to_vec(),
        ),
    ] {
        let (file, expected) = (
            sealed(b"REDIS0014", &entries),
            sealed(b"VALKEY080", &expected),
        );
        for index in 0..file.len() {
            let translate = |file| translate_file(file, index + 1, Valkey::V9_1);
            assert_eq!(translate(&file).as_ref(), Ok(&expected));
            assert_eq!(
                translate(&file[..index]).unwrap_err().to_string(),
                "the RDB data is truncated"
            );
            let mut changed = file.clone();
            changed[index] ^= 1;
            assert!(
                translate_file(&changed, 7, Valkey::V9_1).is_err(),
                "{index} of {file:?}"
            );
        }
    }
}

#[test]
fn data_without_an_equivalent_is_refused_by_name() {
    let vector_set = b"\x81\xbd\xe7\x2d\xa2\xbb\x1e\xb4\0";
    for (entries, expected) in [
        (
            [&b"\xfe\x03\x07\x02k\n"[..], vector_set].concat(),
            r#"key "k\n" in database 3 has a type of a module (vectorset)"#,
        ),
        (b"\x1c\xc1\x00\x80".to_vec(), r#"key "-32768" is an array"#),
        (
            b"\x63\xc3\x05\x08\x01ab\x80\x01".to_vec(),
            r#"key "abababab" has a type that"#,
        ),
        (
            b"\xf3\x01name\x02\x07\0\0\x01k".to_vec(),
            r#"key "k" has metadata"#,
        ),
        (
            [&b"\xf7"[..], vector_set, b"\x02\x02\x02\x01"].concat(),
            "the RDB data has indexes",
        ),
        (b"\xf2".to_vec(), "the RDB data has templates of compact"),
        (b"\x1e\x01h".to_vec(), r#"key "h" is a compact hash"#),
        (b"\x21\x01b".to_vec(), r#"key "b" is a compressed bitmap"#),
        (
            b"\x23\x01s".to_vec(),
            r#"key "s" is a set with member TTLs"#,
        ),
        (
            b"\xf1\0\x01k".to_vec(),
            r#"key "k" is protected from eviction"#,
        ),
        (b"\xf0".to_vec(), "the RDB data has an opcode"),
        (
            [b"\x1b", STREAM, b"\x01"].concat(),
            r#"key "s" has pending entries that XNACK"#,
        ),
        (
            [b"\x1a", STREAM, b"\x05\x05\x01\x01p\x01"].concat(),
            r#"key "s" has unexpired IDs"#,
        ),
        (
            b"\x19\x01h12345678\x80\x7f\0\0\0".to_vec(),
            r#"key "h" is a listpack of more than 8 MiB"#,
        ),
    ] {
        let error = translate_file(&sealed(b"REDIS0014", &entries), 1, Valkey::V9_1).unwrap_err();
        assert!(
            matches!(&error, Error::Untranslatable(text) if text.starts_with(expected)),
            "{error}"
        );
    }
}

#[test]
fn a_back_length_gets_the_form_of_the_server() {
    let entry = |back_length: &[u8]| {
        let total = u32::try_from(16390 + back_length.len())
            .unwrap()
            .to_le_bytes();
        let listpack = [
            &total[..],
            b"\x01\0\xf0\xfa\x3f\0\0",
            &[7; 16378],
            back_length,
            b"\xff",
        ];
        let mut entry = b"\x14\x01k".to_vec();
        write_text(&mut entry, &listpack.concat());
        entry
    };
    let forms = [
        (Valkey::V9_0, entry(b"\0\xff\xff")),
        (Valkey::V9_1, entry(b"\x7f\xff")),
    ];
    for (_, written) in &forms {
        for (valkey, expected) in &forms {
            let translated = translate_file(&sealed(b"REDIS0012", written), 1000, *valkey);
            assert!(translated == Ok(sealed(b"VALKEY080", expected)));
        }
    }
}

#[test]
fn a_transfer_ends_where_the_source_announced() {
    let file = sealed(b"REDIS0012", b"");
    let rest = |announcement: &str, end: &str| {
        let input = [&file, end.as_bytes()].concat();
        let mut input = input.as_slice();
        let mut snapshot = Snapshot::transfer(announcement, Valkey::V9_1).ok()?;
        let has_ended = snapshot.push(&mut input, &mut Vec::new()).ok()?;
        has_ended.then_some(input.len())
    };
    let lengths = ["$17", "$18", "$19", "18"].map(|it| rest(it, "*1"));
    assert_eq!(lengths, [None, Some(2), None, None]);
    let ends = [format!("{MARK}*1"), format!("*1{MARK}")];
    assert_eq!(
        ends.map(|it| rest(&format!("$EOF:{MARK}"), &it)),
        [Some(2), None]
    );
}

#[test]
fn a_rewritten_command_ends_at_its_original_offset() {
    for (command, expected) in [
        ("set ifne ifne PXAT 5", "set ifne ifne PXAT 5"),
        ("SET k v ifne PXAT PXAT 5", "SET k v PXAT 5"),
        ("DELEX k", "DEL k"),
        ("MSETEX 1 nx xx NX", "MSET nx xx"),
        ("BITOP ONE d a", "BITOP OR d a"),
        (
            "HSETEX fields FIELDS 1 a b PXAT 5 FNX",
            "HSETEX fields PXAT 5 FNX FIELDS 1 a b",
        ),
        (
            "HPEXPIREAT h 5 FIELDS 1 gt GT",
            "HPEXPIREAT h 5 GT FIELDS 1 gt",
        ),
        ("ZUNIONSTORE d 1 count", "ZUNIONSTORE d 1 count"),
        (
            "XADD s MAXLEN = 5 KEEPREF 1-1 acked b",
            "XADD s MAXLEN = 5 1-1 acked b",
        ),
        ("XADD s ACKED 1-1 a b", "XADD s 1-1 a b"),
        ("XDELEX s IDS 2 1 02-3 KEEPREF", "XDEL s 1-0 2-3"),
    ] {
        let (command, expected) = (resp(command), resp(expected));
        let padded = [vec![b'\n'; command.len() - expected.len()], expected].concat();
        for piece in 1..=command.len() {
            let translated = translate(Commands::aligned(Valkey::V9_1), &command, piece);
            assert_eq!(translated.as_ref(), Ok(&padded));
        }
    }
}

#[test]
fn a_call_of_the_library_fits_whatever_the_length_of_the_words() {
    let forms = [
        "BITOP ONE _ _ _",
        "BITOP DIFF _ _ _",
        "MSETEX 1 _ _ KEEPTTL",
        "MSETEX 1 _ _ EXAT 1",
        "XDELEX _ ACKED IDS 1 1",
        "XACKDEL _ _ IDS 1 1",
        "XTRIM _ MINID 1 DELREF",
        "XADD _ DELREF MAXLEN 0 1 _ _",
    ];
    for length in (0..400).chain([999, 1000, 9999, 16383, 16384, 99_999]) {
        for form in forms {
            let command = resp(&form.replace('_', &"x".repeat(length)));
            let translated = aligned(&command).map(|it| it.len());
            assert_eq!(translated, Ok(command.len()), "{form} with {length} bytes");
        }
    }
}

#[test]
fn a_command_without_an_equivalent_is_refused_by_name() {
    for (command, expected) in [
        (
            "json.set doc $ 1",
            r#"JSON.SET on key "doc" cannot be translated: Valkey has no"#,
        ),
        ("XTRIM s MINID 5 ACKED", "cannot trim with ACKED"),
        ("XADD s MAXLEN 5 IDMP p i 1-1 a b", "idempotent producers"),
        ("XADD s NEW 1-1 a b", "does not know these arguments"),
        ("BITOP NEW d a", r#"BITOP on key "d""#),
        ("ZINTERSTORE d 1 a AGGREGATE count", "AGGREGATE COUNT"),
        ("RESTORE k 0 \x1c1234567890", "its payload is an array"),
        ("RESTORE k 0 \x181234567890", "payload is truncated"),
        (
            "RESTORE k 0 \x1812345678\x02\0\x01a\0\0\x01b\x001234567890",
            "translation is longer",
        ),
        ("FUNCTION flush", "FUNCTION FLUSH cannot"),
    ] {
        let (mut commands, mut output) = (Commands::aligned(Valkey::V9_1), Vec::new());
        let error = commands.push(&resp(&format!("PING; {command}; PING")), &mut output);
        let error = error.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
        assert_eq!(output, resp("PING"));
    }
}

#[test]
fn an_unaligned_stream_has_the_library_only_while_it_needs_it() {
    let stream = resp("PING; BITOP DIFF d a b; FUNCTION FLUSH; BITOP DIFF d a b; BITOP DIFF d a b");
    let call = library::call(b'd', &[b"d", b"a", b"b"]);
    let expected = [
        resp("PING"),
        library::loading(),
        call.clone(),
        resp("FUNCTION FLUSH"),
        library::loading(),
        call.repeat(2),
        library::deletion(),
    ];
    let unaligned = |stream: &[u8]| translate(Commands::unaligned(Valkey::V9_1), stream, 5);
    assert_eq!(unaligned(&stream), Ok(expected.concat()));
    assert_eq!(unaligned(&resp("DELEX k")), Ok(resp("DEL k")));
    let truncated = Error::Damaged("the replication stream is truncated");
    assert_eq!(unaligned(&stream[..stream.len() - 1]), Err(truncated));
}

#[test]
fn an_oversized_command_passes_only_if_it_needs_no_change() {
    let value = "x".repeat(HELD_BYTES_MAX + 100);
    let plain = resp(&format!("SET k {value} PXAT 5"));
    assert!(aligned(&plain).as_ref() == Ok(&plain));

    let conditional = resp(&format!("SET k {value} IFNE v"));
    let (start, end) = conditional.split_at(conditional.len() - 1);
    let (mut commands, mut output) = (Commands::aligned(Valkey::V9_1), Vec::new());
    commands.push(start, &mut output).unwrap();
    let error = commands.push(end, &mut output).unwrap_err().to_string();
    assert_eq!(
        error,
        r#"SET on key "k" cannot be translated: it is larger than 8 MiB"#
    );
    assert!(output == start);
}

#[test]
fn malformed_commands_are_refused() {
    let endless = format!("*{}", "0".repeat(100));
    for text in [
        "PING\r\n",
        "*0\r\n",
        "*1\r\n$1\r\nab\r\n",
        "*1\r\n$-1\r\n",
        &endless,
    ] {
        let malformed = Error::Damaged("the replication stream is not valid RESP");
        assert_eq!(aligned(text.as_bytes()), Err(malformed), "{text}");
    }
}

#include "log/entry.h"

#include "base/encodings.h"
#include "log/committed.h"
#include "log/section_effects.h"
#include "record/batch.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <variant>
#include <vector>

namespace weir::log {
namespace {

const ObjectId stream{ShardId(0), LogIndex(17)};

std::string a_batch(std::int64_t base_offset) {
    record::BatchBuilder builder;
    builder.add(1000, "k", "one");
    builder.add(2000, std::nullopt, "two");
    return std::string(builder.finish(base_offset, 1));
}

std::string entry_of(const std::vector<Section>& sections, std::int64_t append_ms = 5) {
    std::string bytes = encode_entry_head(append_ms, static_cast<std::uint32_t>(sections.size()));
    for (const auto& section : sections)
        bytes += encode_section(section);
    return bytes;
}

BatchSection batch_section(const std::string& batch) {
    BatchSection s;
    s.stream = stream;
    s.version = 3;
    s.partition = 2;
    s.count = 2;
    s.base_offset = 40;
    s.min_time_ms = 1000;
    s.max_time_ms = 2000;
    s.fingerprints = {{1, 3}, {5, 7}};
    s.batch = batch;
    return s;
}

}  // namespace

TEST_CASE("an author follows a definition, and sections of before have none") {
    const Author author{"ops", "ALTER"};
    const std::string bytes =
        entry_of({DefineStream{stream, 2, "s", "text", author}, DefineView{stream, stream, "v", "text", {"", "CREATE"}},
                  DropView{stream, author}, DropView{stream}});
    const auto sections = decode_entry(bytes).value().sections;
    CHECK(std::get<DefineStream>(sections[0]).author.key == "ops");
    CHECK(std::get<DefineView>(sections[1]).author.text == "CREATE");
    CHECK(std::get<DropView>(sections[2]).author.text == "ALTER");
    CHECK(std::get<DropView>(sections[3]).author.text.empty());
    CHECK(encode_section(DropView{stream}).size() == 16);
    CHECK(encode_section(DropView{stream, author}).substr(16) == std::string("\3\0\0\0ops\5\0\0\0ALTER", 16));
}

TEST_CASE("an entry's sections come back as they went in") {
    const auto batch = a_batch(40);
    const auto bytes =
        entry_of({batch_section(batch), CountsSection{stream, 2, 3}, CatalogPut{ObjectKind::view, "v", "CREATE"},
                  CatalogDrop{stream}, DefineStream{stream, 4, "s", "CREATE STREAM"},
                  DefineView{stream, stream, "v", "text"}, DropStream{stream}, DropView{stream},
                  Retain{stream, 10, -1, 6}, DropStream{stream, true}, ObjectPut{"query", "q", {"SELECT 1", "one"}},
                  ObjectDrop{"query", "q"}, Leap{7, 5}, CountsSection{stream, 0, 0, 4}},
                 1'700'000'000'123);
    const auto entry = decode_entry(bytes);
    REQUIRE(entry.has_value());
    CHECK(entry.value().append_time_ms == 1'700'000'000'123);
    const auto& sections = entry.value().sections;
    REQUIRE(sections.size() == 14);
    const auto& b = std::get<BatchSection>(sections[0]);
    CHECK(b.stream == stream);
    CHECK(b.version == 3);
    CHECK(b.partition == 2);
    CHECK(b.base_offset == 40);
    CHECK(b.fingerprints == std::vector<record::Fingerprint>{{1, 3}, {5, 7}});
    CHECK(b.batch == batch);
    CHECK(std::get<CountsSection>(sections[1]).refused == 3);
    CHECK(std::get<CountsSection>(sections[1]).bad_times == 0);
    CHECK(std::get<CountsSection>(sections[13]).bad_times == 4);
    CHECK(std::get<CatalogPut>(sections[2]).kind == ObjectKind::view);
    CHECK(std::get<DefineStream>(sections[4]).version == 4);
    CHECK(std::get<DefineView>(sections[5]).statement == "text");
    CHECK_FALSE(std::get<DropStream>(sections[6]).with_views);
    CHECK(std::get<Retain>(sections[8]).dedup_bucket == 6);
    CHECK(std::get<DropStream>(sections[9]).with_views);
    const auto& saved = std::get<ObjectPut>(sections[10]);
    CHECK(saved.name == "q");
    CHECK(saved.body == std::vector<std::string>{"SELECT 1", "one"});
    CHECK(std::get<ObjectDrop>(sections[11]).name == "q");
    CHECK(std::get<Leap>(sections[12]).to_ms == 7);
    CHECK(std::get<Leap>(sections[12]).by_ms == 5);
}

TEST_CASE("an entry raises the format only to one that this version reads") {
    CHECK(encode_section(RaiseFormat{Format::v3}) == std::string("\x11\0\0\0\4\0\0\0\3\0\0\0", 12));
    const std::string bytes = entry_of({RaiseFormat{Format::v3}});
    CHECK(std::get<RaiseFormat>(decode_entry(bytes).value().sections.at(0)).to == Format::v3);
    CHECK_FALSE(decode_entry(entry_of({RaiseFormat{Format::v2}})));
    CHECK(encode_section(RaiseFormat{Format::v8}) == std::string("\x11\0\0\0\4\0\0\0\x08\0\0\0", 12));
    const std::string eighth = entry_of({RaiseFormat{Format::v8}});
    CHECK(std::get<RaiseFormat>(decode_entry(eighth).value().sections.at(0)).to == Format::v8);
    const auto unknown = static_cast<Format>(static_cast<std::uint32_t>(format_newest) + 1);
    CHECK_FALSE(decode_entry(entry_of({RaiseFormat{unknown}})));
}

TEST_CASE("a catalog object has the sections of format 2 where those can hold it") {
    using namespace std::string_literals;
    const std::string short_put = "\15\0\0\0\17\0\0\0\1\0\0\0q\1\0\0\0s\1\0\0\0d"s;
    CHECK(encode_section(ObjectPut{"query", "q", {"s", "d"}}) == short_put);
    CHECK(encode_section(ObjectPut{"query", "q", {"s", "d", ""}}) == short_put);
    CHECK(encode_section(ObjectDrop{"query", "q"}) == "\16\0\0\0\5\0\0\0\1\0\0\0q"s);
    CHECK(encode_section(ObjectPut{"k", "n", {"m"}}) == "\22\0\0\0\17\0\0\0\1\0\0\0k\1\0\0\0n\1\0\0\0m"s);
    CHECK(encode_section(ObjectDrop{"k", "n"}) == "\23\0\0\0\12\0\0\0\1\0\0\0k\1\0\0\0n"s);

    const std::string bytes = entry_of({ObjectPut{"query", "q", {"s", "", "more"}}, ObjectDrop{"k", "n"}});
    const Entry entry = decode_entry(bytes).value();
    CHECK(std::get<ObjectPut>(entry.sections.at(0)).body == std::vector<std::string>{"s", "", "more"});
    CHECK(std::get<ObjectDrop>(entry.sections.at(1)).kind == "k");
}

TEST_CASE("audit rows and usage are read back whole") {
    const ActivityRows rows{"n1", 1, 2, {{AuditKind::read, 3, "a", "k", "h", "o", "d", 4}}, {{"k", {5, 6, 7, 8, 9}}}};
    std::string bytes = entry_of({rows});
    const auto read = std::get<ActivityRows>(decode_entry(bytes).value().sections.at(0));
    CHECK(read.audit == rows.audit);
    CHECK(read.usage == rows.usage);
    CHECK(encode_section(read) == encode_section(rows));
    bytes.at(16 + 8 + 6 + 16 + 4) = audit_kinds;
    CHECK(decode_entry(bytes).error().code == Errc::corrupt);
}

TEST_CASE("the sections of consumer groups are read back whole") {
    using namespace std::string_literals;
    const GroupPartition at{{ShardId(0), LogIndex(5)}, 2};
    CHECK(encode_section(GroupDrop{"g", Term(3), true, {at}}) ==
          "\64\0\0\0\36\0\0\0\1\0\0\0g\3\0\0\0\0\0\0\0\1\1\0\0\0\5\0\0\0\0\0\0\0\2\0\0\0"s);
    const GroupMember member{"id", "instance", "client", "host", 1, 2, "metadata", "assignment", {at}};
    for (const Section& section :
         {Section(GroupGeneration{"g", Term(3), 4, "consumer", "range", "id", {member}}),
          Section(GroupCommit{"g", Term(3), {{at, 6, 7, "note"}}}), Section(GroupDrop{"g", Term(3), true, {at}})}) {
        const std::string bytes = entry_of({section});
        CHECK(encode_section(decode_entry(bytes).value().sections.at(0)) == encode_section(section));
    }
}

TEST_CASE("an entry in pieces reads like its bytes") {
    const auto section = batch_section("");
    const auto batch = a_batch(40);
    auto with = section;
    with.batch = batch;
    EntryBuffer buffer;
    buffer.append_time_ms = 9;
    buffer.owned = {encode_entry_head(9, 2), encode_batch_head(with), batch,
                    encode_section(CountsSection{stream, 1, 0})};
    buffer.parts.resize(2);
    buffer.parts[0].is_batch = true;
    buffer.parts[0].head = 1;
    buffer.parts[0].batch = 2;
    buffer.parts[1].head = 3;
    std::string joined;
    for (const auto& piece : buffer.owned)
        joined += piece;
    const auto from_pieces = decode_entry(buffer);
    const auto from_bytes = decode_entry(joined);
    REQUIRE(from_pieces.has_value());
    REQUIRE(from_bytes.has_value());
    CHECK(std::get<BatchSection>(from_pieces.value().sections[0]).batch ==
          std::get<BatchSection>(from_bytes.value().sections[0]).batch);
    CHECK(std::get<CountsSection>(from_pieces.value().sections[1]).duplicate == 1);
}

TEST_CASE("an entry that is cut or changed anywhere is corrupt or another entry, never a crash") {
    const auto batch = a_batch(0);
    const auto bytes = entry_of({batch_section(batch), CatalogPut{ObjectKind::stream, "name", "statement"}});
    for (std::size_t n = 0; n < bytes.size(); n++) {
        CHECK_FALSE(decode_entry(std::string_view(bytes).substr(0, n)).has_value());
    }
    for (std::size_t at = 0; at < bytes.size(); at++) {
        for (int bit = 0; bit < 8; bit++) {
            auto changed = bytes;
            changed[at] = static_cast<char>(changed[at] ^ (1 << bit));
            (void)decode_entry(changed).has_value();
        }
    }
    CHECK_FALSE(decode_entry(bytes + "x").has_value());
    auto unknown = bytes;
    unknown[16] = 99;  // the first section's type
    const auto refused = decode_entry(unknown);
    REQUIRE_FALSE(refused.has_value());
    CHECK(refused.error().code == Errc::corrupt);
    auto version = bytes;
    version[1] = 2;
    CHECK_FALSE(decode_entry(version).has_value());
    CHECK_FALSE(decode_entry(entry_of({Leap{5, 6}})).has_value());
    CHECK_FALSE(decode_entry(entry_of({Leap{INT64_MIN, 1}})).has_value());
}

TEST_CASE("an Erase keeps its step and keys, and refuses keys that are out of order") {
    const ObjectId flow{ShardId(0), LogIndex(7)};
    const std::string bytes = entry_of({Erase{flow, Erase::Step::late_rows, {{1, 2}, {3, 4}}}});
    const auto entry = decode_entry(bytes);
    REQUIRE(entry.has_value());
    const auto& erase = std::get<Erase>(entry.value().sections.at(0));
    CHECK((erase.flow == flow && erase.step == Erase::Step::late_rows));
    CHECK(erase.keys == std::vector<record::Fingerprint>{{1, 2}, {3, 4}});
    CHECK_FALSE(decode_entry(entry_of({Erase{flow, Erase::Step::rows, {{3, 4}, {1, 2}}}})).has_value());
}

TEST_CASE("entry: golden bytes of each section") {
    const auto f = [](const Section& section, const std::string& hex) {
        CHECK(to_hex(encode_section(section)) == hex);
        const std::string bytes = entry_of({section});
        CHECK(to_hex(encode_section(decode_entry(bytes).value().sections.at(0))) == hex);
    };
    const ObjectId a{ShardId(1), LogIndex(2)}, b{ShardId(3), LogIndex(4)};
    f(CountsSection{a, 5, 6}, "0200000018000000020000000000010005000000000000000600000000000000");
    f(CountsSection{a, 5, 6, 7}, "02000000200000000200000000000100050000000000000006000000000000000700000000000000");
    f(CatalogPut{ObjectKind::view, "n", "s"}, "030000000b00000002010000006e0100000073");
    f(CatalogPut{ObjectKind::stream, "n", "s", 5}, "030000001300000001010000006e01000000730500000000000000");
    f(CatalogPut{ObjectKind::stream, "n", "s", 0, "o"},
      "030000001800000001010000006e01000000730000000000000000010000006f");
    f(CatalogDrop{a}, "04000000080000000200000000000100");
    f(DefineStream{a, 5, "n", "s", {"k", "t"}},
      "0500000020000000020000000000010005000000010000006e0100000073010000006b0100000074");
    f(DefineStream{a, 5, "n", "s", {"k", "t"}, {{b, "v", 6, "q"}}},
      "050000003a000000020000000000010005000000010000006e0100000073010000006b0100000074"
      "0400000000000300010000007606000000000000000100000071");
    f(RenameStream{a, 5, "n", b, 6, {"k", "t"}},
      "1e0000002b000000020000000000010005000000010000006e04000000000003000600000000000000010000006b0100000074");
    f(DefineView{a, b, "n", "s"}, "060000001a00000002000000000001000400000000000300010000006e0100000073");
    f(RenameView{a, 5, "s", 6, {"k", "t"}, {{b, "v", 6, "q"}}},
      "250000003d0000000200000000000100050000000100000073"
      "0600000000000000010000006b0100000074"
      "0400000000000300010000007606000000000000000100000071");
    f(Refresh{a, Refresh::Step::late, Term(2), LogIndex(3), 4, 5, 6, "f", {2, 7, "o", "w"}, "c"},
      "260000004a000000020000000000010001020000000000000003000000000000000400000005000000000000000600000000000000"
      "0100000066020700000000000000010000006f01000000770100000063");
    f(DropStream{a}, "07000000080000000200000000000100");
    f(DropStream{a, true}, "0700000009000000020000000000010001");
    f(DropView{a, {"k", "t"}}, "08000000120000000200000000000100010000006b0100000074");
    f(Retain{a, 5, -1, 6, 7},
      "090000002400000002000000000001000500000000000000ffffffffffffffff060000000000000007000000");
    f(Retain{a, 5, -1, 6, 7, false, {9}},
      "090000003100000002000000000001000500000000000000ffffffffffffffff060000000000000007000000"
      "00010000000900000000000000");
    f(Tick{a}, "0a000000080000000200000000000100");
    f(Retain{a, 5, -1, 6, 7, false, {}, true},
      "090000002a00000002000000000001000500000000000000ffffffffffffffff060000000000000007000000000000000001");
    f(Flush{a}, "0b000000080000000200000000000100");
    f(Flush{a, true}, "0b00000009000000020000000000010001");
    f(ChangeOmissions{a, record::OmissionChange::discard}, "3000000009000000020000000000010001");
    f(ViewLive{a}, "0c000000080000000200000000000100");
    f(StopFlow{a, LogIndex(5), "n"}, "2d0000001500000002000000000001000500000000000000010000006e");
    f(ObjectPut{"query", "n", {"s", "d"}}, "0d0000000f000000010000006e01000000730100000064");
    f(ObjectPut{"query", "n", {"s", "d"}, 5},
      "14000000200000000500000000000000050000007175657279010000006e01000000730100000064");
    f(ObjectPut{"k", "n", {"m"}}, "120000000f000000010000006b010000006e010000006d");
    f(ObjectDrop{"query", "n"}, "0e00000005000000010000006e");
    f(ObjectDrop{"k", "n"}, "130000000a000000010000006b010000006e");
    f(Leap{6, 5}, "0f0000001000000006000000000000000500000000000000");
    f(Relayed{5, 6, "o"}, "100000001500000005000000000000000600000000000000010000006f");
    f(Produced{a, 5, 6, -7, 8, 9, 10},
      "3c000000260000000200000000000100050000000600000000000000f9ff08000000090000000a00000000000000");
    f(NewProducer{}, "3d00000000000000");
    f(Trim{a, 5, 6}, "3e000000140000000200000000000100050000000600000000000000");
    f(Remove{a, 5, {{6, 7}, {8, 9}}},
      "41000000300000000200000000000100050000000200000006000000000000000700000000000000080000000000000009000000"
      "00000000");
    f(Remove{a, 5, {{6, 7}}, true}, "44000000200000000200000000000100050000000100000006000000000000000700000000000000");
    f(Retract{a, Retract::Step::rebuild, {{a, 5, {{6, 7}}}}, {a}, {}, {}, true},
      "4a00000041000000020000000000010001010000000200000000000100050000000100000006000000000000000700000000000000"
      "0100000002000000000001000000000000000000");
    f(DefineStream{.id = a, .version = 5, .name = "n", .statement = "s", .rebuild = ChainRebuild{true, false, true, 6}},
      "5c00000021000000020000000000010005000000010000006e01000000730100010600000000000000");
    f(DefineStream{a, 5, "n", "s", {}, {}, DefineStream::Key::changed},
      "2300000016000000020000000000010005000000010000006e0100000073");
    f(DefineStream{a, 5, "n", "s", {}, {}, DefineStream::Key::from_now},
      "2400000016000000020000000000010005000000010000006e0100000073");
    f(Compact{a, 5, {{{6, 7}, 8}}},
      "4200000024000000020000000000010005000000060000000000000007000000000000000800000000000000");
    f(RaiseFormat{Format::v4}, "110000000400000004000000");
    f(Mark{Mark::Kind::deletion, "d"}, "4800000006000000010100000064");
    f(Mark{Mark::Kind::rows, "d", ObjectId::from_packed(1), {2, 3}},
      "480000001e000000050100000064010000000000000002000000000000000300000000000000");
    f(Undo{a, 5, {"k", "t"}, "s"}, "500000001f00000002000000000001000500000000000000010000006b01000000740100000073");
    f(GroupGeneration{"g", Term(5), 6, "t", "p", "l", {{"m", "i", "c", "h", 7, 8, "d", "a", {{a, 9}}}}},
      "320000005a000000010000006705000000000000000600000001000000740100000070010000006c01000000010000006d010000"
      "00690100000063010000006807000000080000000100000064010000006101000000020000000000010009000000");
    const ConsumerMember consumer{
        "m", "i", "c", "h", 1, 2, 3, 4, true, "p", "a", {"t"}, "r", {{a, 5, "n", 6}}, {{{a, 7}, 8, true}}};
    f(GroupEpoch{"g", Term(5), 6, "u", true, 7, 8, {consumer}, {"x"}},
      "350000009f000000010000006705000000000000000600000001000000750107000000080000000000000001000000010000006d"
      "01000000690100000063010000006801000000020000000300000004000000010100000070010000006101000000010000007401"
      "000000720100000002000000000001000500000000000000010000006e0600000001000000020000000000010007000000080000"
      "0001010000000100000078");
    f(GroupCommit{"g", Term(5), {{{a, 6}, 7, 8, "m"}}},
      "330000002e0000000100000067050000000000000001000000020000000000010006000000070000000000000008000000010000"
      "006d");
    f(GroupDrop{"g", Term(5), true, {{a, 6}}},
      "340000001e000000010000006705000000000000000101000000020000000000010006000000");
    f(Transaction{"n", Term(5), Transaction::State::open, 6, 7, 8, 9, 10, {{a, 1}}, {{"g", {}, {{{b, 2}, 3, 4, "m"}}}}},
      "3f00000060000000010000006e050000000000000001060000000000000007000800090000000a00000000000000010000000200"
      "0000000001000100000001000000010000006701000000040000000000030002000000030000000000000004000000010000006d");
    f(StagingStep{StagingStep::Kind::staged, 5, 6, "n", 7, true, {{a, 8}}, 9, 10, 11, 12, 13, 14, 15, 16},
      "40000000610000000105000000000000000600000000000000010000006e07000101000000020000000000010008000000090000"
      "000a000000000000000b000000000000000c000000000000000d000000000000000e000000000000000f00000010000000000000"
      "00");
    f(ActivityRows{"n", 1, 2, {{AuditKind::read, 3, "a", "k", "h", "o", "d", 4}}, {{"k", {5, 6, 7, 8, 9}}}},
      "4600000070000000010000006e01000000000000000200000000000000010000000303000000000000000100000061010000006b"
      "0100000068010000006f01000000640400000000000000010000006b050000000000000006000000000000000700000000000000"
      "08000000000000000900000000000000");
    f(Erase{a, Erase::Step::late_rows, {{5, 6}}}, "470000001900000002000000000001000205000000000000000600000000000000");
    f(Erase{a, Erase::Step::whole_keys, {}, {"k"}, 5, {"a", "t"}},
      "470000002000000002000000000001000501000000010000006b0500000001000000610100000074");
    f(Erase{a, Erase::Step::round}, "4700000009000000020000000000010006");
    f(Erase{.flow = a, .step = Erase::Step::tombstones, .author = {"a", "t"}, .changes = {5, 6}},
      "4700000023000000020000000000010007"
      "05000000000000000600000000000000"
      "01000000610100000074");
    f(BatchSection{a, 5, 6, 1, 7, 8, 9, {{10, 11}}, "batch"},
      "01000000450000000200000000000100050000000600000001000000010000000700000000000000080000000000000009000000"
      "000000000a000000000000000b000000000000006261746368");
}

TEST_CASE("entry: definitions are found among frequent sections, in a leader's buffer and in a follower's") {
    const auto f = [](const Section& last, bool want) {
        EntryBuffer pieces;
        pieces.owned = {encode_entry_head(0, 2), encode_section(Tick{stream}), encode_section(last)};
        pieces.parts.resize(2);
        pieces.parts[0].head = 1;
        pieces.parts[1].head = 2;
        CHECK(may_define(pieces) == want);
        const std::string whole = pieces.owned[0] + pieces.owned[1] + pieces.owned[2];
        CHECK(may_define(*buffer_of_entry(whole)) == want);
        CHECK(may_define(*buffer_of_entry(whole.substr(0, whole.size() - 1))));
    };
    f(BatchSection{stream, 5, 6, 1, 7, 8, 9, {}, "batch"}, false);
    f(ActivityRows{}, false);
    f(NewProducer{}, false);
    f(DefineStream{}, true);
    f(DropStream{}, true);
    f(RenameStream{}, true);
    CHECK(is_done_at_commit(encode_section(NewProducer{})));
    CHECK_FALSE(is_done_at_commit(encode_section(DropStream{})));
}

}  // namespace weir::log

#include "log/entry.h"

#include "base/check.h"
#include "base/wire.h"
#include "log/committed.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace weir::log {
namespace {

constexpr std::uint8_t entry_magic = 'E';
constexpr std::size_t section_head_bytes = 8;
constexpr std::size_t batch_head_bytes = 8 + 4 + 4 + 4 + 4 + 8 + 8 + 8;

enum class SectionType : std::uint8_t {
    batch = 1,
    counts = 2,
    catalog_put = 3,
    catalog_drop = 4,
    define_stream = 5,
    define_view = 6,
    drop_stream = 7,
    drop_view = 8,
    retain = 9,
    tick = 10,
    flush = 11,
    view_live = 12,
    save_query = 13,
    drop_query = 14,
    leap = 15,
    relayed = 16,
    raise_format = 17,
    object_put = 18,
    object_drop = 19,
    rename_stream = 30,
    group_generation = 50,
    group_commit = 51,
    group_drop = 52,
    produced = 60,
    new_producer = 61,
    trim = 62,
    transaction = 63,
    staging_step = 64,
    remove = 65,
    compact = 66,
    claimed_object_put = 20,
    activity = 70,
    erase = 71,
};

// Whether format 2 can say it. Those sections are used whenever they can, so the encoder need not know the format.
bool fits_format2(const ObjectPut& put) {
    return put.claim_epoch == 0 && put.kind == saved_query_kind_name && put.body.size() >= saved_query_members &&
           std::all_of(put.body.begin() + saved_query_members, put.body.end(),
                       [](const std::string& member) { return member.empty(); });
}
bool fits_format2(const ObjectDrop& drop) {
    return drop.kind == saved_query_kind_name;
}

SectionType type_of(const Section& section) {
    struct Visitor {
        SectionType operator()(const BatchSection&) const { return SectionType::batch; }
        SectionType operator()(const CountsSection&) const { return SectionType::counts; }
        SectionType operator()(const CatalogPut&) const { return SectionType::catalog_put; }
        SectionType operator()(const CatalogDrop&) const { return SectionType::catalog_drop; }
        SectionType operator()(const RenameStream&) const { return SectionType::rename_stream; }
        SectionType operator()(const DefineStream&) const { return SectionType::define_stream; }
        SectionType operator()(const DefineView&) const { return SectionType::define_view; }
        SectionType operator()(const DropStream&) const { return SectionType::drop_stream; }
        SectionType operator()(const DropView&) const { return SectionType::drop_view; }
        SectionType operator()(const Retain&) const { return SectionType::retain; }
        SectionType operator()(const Tick&) const { return SectionType::tick; }
        SectionType operator()(const Flush&) const { return SectionType::flush; }
        SectionType operator()(const ViewLive&) const { return SectionType::view_live; }
        SectionType operator()(const ObjectPut& s) const {
            if (s.claim_epoch != 0) return SectionType::claimed_object_put;
            return fits_format2(s) ? SectionType::save_query : SectionType::object_put;
        }
        SectionType operator()(const ObjectDrop& s) const {
            return fits_format2(s) ? SectionType::drop_query : SectionType::object_drop;
        }
        SectionType operator()(const Produced&) const { return SectionType::produced; }
        SectionType operator()(const NewProducer&) const { return SectionType::new_producer; }
        SectionType operator()(const Trim&) const { return SectionType::trim; }
        SectionType operator()(const Remove&) const { return SectionType::remove; }
        SectionType operator()(const Compact&) const { return SectionType::compact; }
        SectionType operator()(const Transaction&) const { return SectionType::transaction; }
        SectionType operator()(const StagingStep&) const { return SectionType::staging_step; }
        SectionType operator()(const GroupGeneration&) const { return SectionType::group_generation; }
        SectionType operator()(const GroupCommit&) const { return SectionType::group_commit; }
        SectionType operator()(const GroupDrop&) const { return SectionType::group_drop; }
        SectionType operator()(const ActivityRows&) const { return SectionType::activity; }
        SectionType operator()(const Erase&) const { return SectionType::erase; }
        SectionType operator()(const Leap&) const { return SectionType::leap; }
        SectionType operator()(const Relayed&) const { return SectionType::relayed; }
        SectionType operator()(const RaiseFormat&) const { return SectionType::raise_format; }
    };
    return std::visit(Visitor{}, section);
}

void write_section_head(WireWriter& out, SectionType type, std::size_t body_bytes) {
    CHECK(body_bytes <= UINT32_MAX);
    out.u8(static_cast<std::uint8_t>(type));
    out.u8(0);
    out.u16(0);
    out.u32(static_cast<std::uint32_t>(body_bytes));
}

void write_author(WireWriter& out, const Author& author) {
    if (author.text.empty()) return;
    out.bytes(author.key);
    out.bytes(author.text);
}

// What is left of a section; it may be nothing.
Result<Author> read_author(WireReader& in) {
    Author author;
    if (!in.ok() || in.at_end()) return author;
    author.key = std::string(in.bytes());
    author.text = std::string(in.bytes());
    if (author.text.empty()) return Error{Errc::corrupt, "an entry names an author without a statement"};
    return author;
}

void write_activity_rows(WireWriter& out, const ActivityRows& s) {
    out.bytes(s.node);
    out.u64(s.run);
    out.u64(s.number);
    out.u32(static_cast<std::uint32_t>(s.audit.size()));
    for (const AuditRow& row : s.audit) {
        out.u8(static_cast<std::uint8_t>(row.kind));
        out.i64(row.time_ms);
        for (const std::string* text : {&row.action, &row.key, &row.address, &row.object, &row.detail})
            out.bytes(*text);
        out.i64(row.count);
    }
    for (const auto& [key, usage] : s.usage) {
        out.bytes(key);
        for (const std::uint64_t sum : {usage.events, usage.bytes, usage.queries, usage.query_us, usage.throttled})
            out.u64(sum);
    }
}

Result<ActivityRows> read_activity_rows(WireReader& in) {
    const auto text = [&in] { return std::string(in.bytes()); };
    ActivityRows s{text(), in.u64(), in.u64(), {}, {}};
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
        const std::uint8_t kind = in.u8();
        if (kind >= audit_kinds) return Error{Errc::corrupt, "an entry has an audit row of an unknown kind"};
        s.audit.push_back({static_cast<AuditKind>(kind), in.i64(), text(), text(), text(), text(), text(), in.i64()});
    }
    while (in.ok() && !in.at_end())
        s.usage.push_back({text(), {in.u64(), in.u64(), in.u64(), in.u64(), in.u64()}});
    return s;
}

void write_body(WireWriter& out, const Section& section) {
    struct Visitor {
        WireWriter& out;
        void operator()(const BatchSection&) const { CHECK(false); }  // has its own writer
        void operator()(const CountsSection& s) const {
            out.u64(s.stream.packed());
            out.u64(s.duplicate);
            out.u64(s.refused);
            if (s.bad_times > 0) out.u64(s.bad_times);
        }
        void operator()(const CatalogPut& s) const {
            out.u8(static_cast<std::uint8_t>(s.kind));
            out.bytes(s.name);
            out.bytes(s.statement);
            if (s.claim_epoch != 0 || !s.owner.empty()) out.u64(s.claim_epoch);
            if (!s.owner.empty()) out.bytes(s.owner);
        }
        void operator()(const CatalogDrop& s) const { out.u64(s.id.packed()); }
        void operator()(const DefineStream& s) const {
            out.u64(s.id.packed());
            out.u32(s.version);
            out.bytes(s.name);
            out.bytes(s.statement);
            write_author(out, s.author);
        }
        void operator()(const RenameStream& s) const {
            out.u64(s.id.packed());
            out.u32(s.version);
            out.bytes(s.name);
            out.u64(s.other.packed());
            out.u64(s.claim_epoch);
            write_author(out, s.author);
        }
        void operator()(const DefineView& s) const {
            out.u64(s.id.packed());
            out.u64(s.stream.packed());
            out.bytes(s.name);
            out.bytes(s.statement);
            write_author(out, s.author);
        }
        void operator()(const DropStream& s) const {
            out.u64(s.id.packed());
            if (s.with_views) out.u8(1);
        }
        void operator()(const DropView& s) const {
            out.u64(s.id.packed());
            write_author(out, s.author);
        }
        void operator()(const Retain& s) const {
            out.u64(s.stream.packed());
            out.i64(s.appended_before_ms);
            out.i64(s.bytes_kept);
            out.i64(s.dedup_bucket);
            out.u32(s.version);
        }
        void operator()(const Tick& s) const { out.u64(s.stream.packed()); }
        void operator()(const Flush& s) const { out.u64(s.view.packed()); }
        void operator()(const ViewLive& s) const { out.u64(s.view.packed()); }
        void operator()(const ObjectPut& s) const {
            const bool is_short = fits_format2(s);
            if (s.claim_epoch != 0) out.u64(s.claim_epoch);
            if (!is_short) out.bytes(s.kind);
            out.bytes(s.name);
            for (std::size_t i = 0; i < (is_short ? saved_query_members : s.body.size()); i++)
                out.bytes(s.body[i]);
        }
        void operator()(const ObjectDrop& s) const {
            if (!fits_format2(s)) out.bytes(s.kind);
            out.bytes(s.name);
        }
        void operator()(const Produced& s) const {
            out.u64(s.stream.packed());
            out.i32(s.partition);
            out.i64(s.producer);
            out.u16(static_cast<std::uint16_t>(s.epoch));
            out.i32(s.first_sequence);
            out.i32(s.last_sequence);
            out.i64(s.base_offset);
        }
        void operator()(const NewProducer&) const {}
        void operator()(const Trim& s) const {
            out.u64(s.stream.packed());
            out.i32(s.partition);
            out.i64(s.offset);
        }
        void operator()(const Remove& s) const {
            out.u64(s.stream.packed());
            out.i32(s.partition);
            write_ranges(out, s.offsets);
        }
        void operator()(const Compact& s) const {
            out.u64(s.stream.packed());
            out.i32(s.partition);
            for (const Compact::Size& size : s.sizes) {
                out.i64(size.segment.from);
                out.i64(size.segment.to);
                out.u64(size.bytes);
            }
        }
        void operator()(const Transaction& s) const { out.raw(s.encode()); }
        void operator()(const StagingStep& s) const { out.raw(s.encode()); }
        void operator()(const GroupGeneration& s) const { write_group_section(out, s); }
        void operator()(const GroupCommit& s) const { write_group_section(out, s); }
        void operator()(const GroupDrop& s) const { write_group_section(out, s); }
        void operator()(const ActivityRows& s) const { write_activity_rows(out, s); }
        void operator()(const Erase& s) const {
            out.u64(s.flow.packed());
            out.u8(static_cast<std::uint8_t>(s.step));
            for (const record::Fingerprint& key : s.keys) {
                out.u64(key.hi);
                out.u64(key.lo);
            }
        }
        void operator()(const Leap& s) const {
            out.i64(s.to_ms);
            out.i64(s.by_ms);
        }
        void operator()(const Relayed& s) const {
            out.u64(s.start);
            out.u64(s.number);
            out.bytes(s.outcome);
        }
        void operator()(const RaiseFormat& s) const { out.u32(static_cast<std::uint32_t>(s.to)); }
    };
    std::visit(Visitor{out}, section);
}

// `batch`: the batch's bytes where they stand apart from the head; null: they follow it.
Result<BatchSection> read_batch_section(WireReader& in, const std::string* batch) {
    BatchSection s;
    s.stream = ObjectId::from_packed(in.u64());
    s.version = in.u32();
    s.partition = in.i32();
    s.count = in.u32();
    const std::uint32_t ids = in.u32();
    s.base_offset = in.i64();
    s.min_time_ms = in.i64();
    s.max_time_ms = in.i64();
    if (!in.ok() || s.count == 0 || s.base_offset < 0 || s.partition < dead_letter_partition ||
        (ids != 0 && ids != s.count)) {
        return Error{Errc::corrupt, "a batch section of an entry has an invalid header"};
    }
    const auto id_bytes = in.take(std::size_t{ids} * 16);
    if (!in.ok()) return Error{Errc::corrupt, "a batch section of an entry is truncated in its fingerprints"};
    s.fingerprints.resize(ids);
    for (std::uint32_t i = 0; i < ids; i++) {
        le64 hi, lo;
        std::memcpy(&hi, id_bytes.data() + std::size_t{i} * 16, 8);
        std::memcpy(&lo, id_bytes.data() + std::size_t{i} * 16 + 8, 8);
        s.fingerprints[i] = {hi, lo};
    }
    s.batch = batch != nullptr ? std::string_view(*batch) : in.take(in.left());
    if (s.batch.empty()) return Error{Errc::corrupt, "a batch section of an entry has no batch"};
    return s;
}

Result<Section> read_body(SectionType type, std::string_view body) {
    WireReader in(body);
    auto whole = [&in](Section section) -> Result<Section> {
        if (!in.ok() || !in.at_end()) return Error{Errc::corrupt, "a section of an entry has the wrong length"};
        return section;
    };
    switch (type) {
        case SectionType::batch: {
            auto batch = TRY(read_batch_section(in, nullptr));
            return Section(std::move(batch));
        }
        case SectionType::counts: {
            CountsSection s;
            s.stream = ObjectId::from_packed(in.u64());
            s.duplicate = in.u64();
            s.refused = in.u64();
            if (in.ok() && !in.at_end()) s.bad_times = in.u64();
            return whole(s);
        }
        case SectionType::catalog_put: {
            CatalogPut s;
            const auto kind = in.u8();
            if (kind != 1 && kind != 2) return Error{Errc::corrupt, "an entry creates an object of an unknown kind"};
            s.kind = static_cast<ObjectKind>(kind);
            s.name = std::string(in.bytes());
            s.statement = std::string(in.bytes());
            if (in.ok() && !in.at_end() && (s.claim_epoch = in.u64()) == 0 && in.at_end())
                return Error{Errc::corrupt, "an entry has a claim without an epoch"};
            if (in.ok() && !in.at_end() && (s.owner = in.bytes()).empty())
                return Error{Errc::corrupt, "an entry has an owner without a name"};
            return whole(std::move(s));
        }
        case SectionType::catalog_drop:
            return whole(CatalogDrop{ObjectId::from_packed(in.u64())});
        case SectionType::define_stream: {
            DefineStream s;
            s.id = ObjectId::from_packed(in.u64());
            s.version = in.u32();
            s.name = std::string(in.bytes());
            s.statement = std::string(in.bytes());
            s.author = TRY(read_author(in));
            return whole(std::move(s));
        }
        case SectionType::rename_stream: {
            RenameStream s;
            s.id = ObjectId::from_packed(in.u64());
            s.version = in.u32();
            s.name = std::string(in.bytes());
            s.other = ObjectId::from_packed(in.u64());
            s.claim_epoch = in.u64();
            s.author = TRY(read_author(in));
            return whole(std::move(s));
        }
        case SectionType::define_view: {
            DefineView s;
            s.id = ObjectId::from_packed(in.u64());
            s.stream = ObjectId::from_packed(in.u64());
            s.name = std::string(in.bytes());
            s.statement = std::string(in.bytes());
            s.author = TRY(read_author(in));
            return whole(std::move(s));
        }
        case SectionType::drop_stream: {
            DropStream s{ObjectId::from_packed(in.u64())};
            s.with_views = in.ok() && !in.at_end();
            if (s.with_views && in.u8() != 1) return Error{Errc::corrupt, "an entry drops a stream in an unknown way"};
            return whole(s);
        }
        case SectionType::drop_view: {
            DropView s{ObjectId::from_packed(in.u64())};
            s.author = TRY(read_author(in));
            return whole(std::move(s));
        }
        case SectionType::retain: {
            Retain s;
            s.stream = ObjectId::from_packed(in.u64());
            s.appended_before_ms = in.i64();
            s.bytes_kept = in.i64();
            s.dedup_bucket = in.i64();
            s.version = in.u32();
            return whole(s);
        }
        case SectionType::tick:
            return whole(Tick{ObjectId::from_packed(in.u64())});
        case SectionType::flush:
            return whole(Flush{ObjectId::from_packed(in.u64())});
        case SectionType::view_live:
            return whole(ViewLive{ObjectId::from_packed(in.u64())});
        case SectionType::save_query:
            return whole(ObjectPut{
                saved_query_kind_name, std::string(in.bytes()), {std::string(in.bytes()), std::string(in.bytes())}});
        case SectionType::drop_query:
            return whole(ObjectDrop{saved_query_kind_name, std::string(in.bytes())});
        case SectionType::claimed_object_put:
        case SectionType::object_put: {
            const std::uint64_t epoch = type == SectionType::object_put ? 0 : in.u64();
            ObjectPut s{std::string(in.bytes()), std::string(in.bytes()), {}, epoch};
            while (in.ok() && !in.at_end())
                s.body.emplace_back(in.bytes());
            return whole(std::move(s));
        }
        case SectionType::object_drop:
            return whole(ObjectDrop{std::string(in.bytes()), std::string(in.bytes())});
        case SectionType::produced:
            return whole(Produced{ObjectId::from_packed(in.u64()), in.i32(), in.i64(),
                                  static_cast<std::int16_t>(in.u16()), in.i32(), in.i32(), in.i64()});
        case SectionType::new_producer:
            return whole(NewProducer{});
        case SectionType::trim:
            return whole(Trim{ObjectId::from_packed(in.u64()), in.i32(), in.i64()});
        case SectionType::remove:
            return whole(Remove{ObjectId::from_packed(in.u64()), in.i32(), read_ranges(in)});
        case SectionType::compact: {
            Compact s{ObjectId::from_packed(in.u64()), in.i32()};
            while (in.ok() && !in.at_end())
                s.sizes.push_back({{in.i64(), in.i64()}, in.u64()});
            return whole(std::move(s));
        }
        case SectionType::transaction:
            return Section(TRY(Transaction::decode(body)));
        case SectionType::staging_step:
            return Section(TRY(StagingStep::decode(body)));
        case SectionType::group_generation:
            return whole(read_group_generation(in));
        case SectionType::group_commit:
            return whole(read_group_commit(in));
        case SectionType::group_drop:
            return whole(read_group_drop(in));
        case SectionType::activity:
            return whole(TRY(read_activity_rows(in)));
        case SectionType::erase: {
            Erase s{ObjectId::from_packed(in.u64()), static_cast<Erase::Step>(in.u8())};
            while (in.ok() && !in.at_end())
                s.keys.push_back({in.u64(), in.u64()});
            if (s.step > Erase::Step::hidden_events || !std::ranges::is_sorted(s.keys))
                return Error{Errc::corrupt, "an entry deletes rows in an unknown way"};
            return whole(std::move(s));
        }
        case SectionType::leap: {
            Leap s;
            s.to_ms = in.i64();
            s.by_ms = in.i64();
            if (!s.is_possible()) return Error{Errc::corrupt, "an entry has an impossible clock jump"};
            return whole(s);
        }
        case SectionType::relayed: {
            Relayed s;
            s.start = in.u64();
            s.number = in.u64();
            s.outcome = std::string(in.bytes());
            return whole(std::move(s));
        }
        case SectionType::raise_format: {
            const RaiseFormat s{static_cast<Format>(in.u32())};
            if (in.ok() && (s.to < Format::v3 || s.to > format_newest))
                return Error{Errc::corrupt,
                             "an entry needs data " + format_text(s.to) + ", which this version cannot read"};
            return whole(s);
        }
    }
    return Error{Errc::corrupt, "an entry has a section of unknown type " + std::to_string(static_cast<int>(type)) +
                                    ": it was written by a newer version"};
}

}  // namespace

Result<Entry> decode_entry(std::string_view bytes) {
    WireReader in(bytes);
    Entry entry;
    const auto magic = in.u8();
    const auto version = in.u8();
    in.u16();
    const auto sections = in.u32();
    entry.append_time_ms = in.i64();
    if (!in.ok() || magic != entry_magic || version != entry_version) {
        return Error{Errc::corrupt, "an entry has a format that this version cannot read"};
    }
    if (sections > in.left() / section_head_bytes)
        return Error{Errc::corrupt, "an entry declares more sections than it contains"};
    entry.sections.reserve(sections);
    for (std::uint32_t i = 0; i < sections; i++) {
        const auto type = static_cast<SectionType>(in.u8());
        in.u8();
        in.u16();
        const auto body = in.bytes();
        if (!in.ok()) return Error{Errc::corrupt, "an entry is truncated inside a section"};
        entry.sections.push_back(TRY(read_body(type, body)));
    }
    if (!in.at_end()) return Error{Errc::corrupt, "an entry has bytes after its last section"};
    return entry;
}

Result<Entry> decode_entry(const EntryBuffer& buffer) {
    Entry entry;
    entry.append_time_ms = buffer.append_time_ms;
    entry.sections.reserve(buffer.parts.size());
    for (const auto& part : buffer.parts) {
        const std::string_view framed = buffer.owned[part.head];
        CHECK(framed.size() >= section_head_bytes);
        if (part.is_batch) {
            WireReader head(framed.substr(section_head_bytes));
            entry.sections.emplace_back(TRY(read_batch_section(head, &buffer.owned[part.batch])));
        } else {
            const auto type = static_cast<SectionType>(framed[0]);
            entry.sections.push_back(TRY(read_body(type, framed.substr(section_head_bytes))));
        }
    }
    return entry;
}

std::optional<StagingStep> staging_step_in(std::string_view section) {
    if (section.size() < section_head_bytes || static_cast<SectionType>(section[0]) != SectionType::staging_step)
        return std::nullopt;
    Result<StagingStep> step = StagingStep::decode(section.substr(section_head_bytes));
    return step ? std::optional(std::move(step).value()) : std::nullopt;
}

std::string encode_batch_head(const BatchSection& s) {
    CHECK(s.fingerprints.empty() || s.fingerprints.size() == s.count);
    const std::size_t ids = s.fingerprints.size();
    const std::size_t head = batch_head_bytes + ids * 16;
    std::string bytes;
    bytes.reserve(section_head_bytes + head);
    WireWriter out(bytes);
    write_section_head(out, SectionType::batch, head + s.batch.size());
    out.u64(s.stream.packed());
    out.u32(s.version);
    out.i32(s.partition);
    out.u32(s.count);
    out.u32(static_cast<std::uint32_t>(ids));
    out.i64(s.base_offset);
    out.i64(s.min_time_ms);
    out.i64(s.max_time_ms);
    const std::size_t at = bytes.size();
    bytes.resize(at + ids * 16);
    for (std::size_t i = 0; i < ids; i++) {
        const le64 hi(s.fingerprints[i].hi), lo(s.fingerprints[i].lo);
        std::memcpy(bytes.data() + at + i * 16, &hi, 8);
        std::memcpy(bytes.data() + at + i * 16 + 8, &lo, 8);
    }
    return bytes;
}

std::string encode_section(const Section& section) {
    if (const auto* batch = std::get_if<BatchSection>(&section)) {
        auto bytes = encode_batch_head(*batch);
        bytes.append(batch->batch);
        return bytes;
    }
    std::string body;
    WireWriter body_out(body);
    write_body(body_out, section);
    std::string bytes;
    WireWriter out(bytes);
    write_section_head(out, type_of(section), body.size());
    bytes.append(body);
    return bytes;
}

std::string encode_entry_head(std::int64_t append_time_ms, std::uint32_t sections) {
    std::string bytes;
    WireWriter out(bytes);
    out.u8(entry_magic);
    out.u8(entry_version);
    out.u16(0);
    out.u32(sections);
    out.i64(append_time_ms);
    return bytes;
}

}  // namespace weir::log

#include "log/entry.h"

#include "base/check.h"
#include "base/message.h"
#include "log/committed.h"
#include "log/section_effects.h"
#include "record/batch.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <type_traits>
#include <utility>

namespace weir::log {
namespace {

constexpr std::uint8_t entry_magic = 'E';
constexpr std::size_t section_head_bytes = 8;
constexpr std::size_t batch_head_bytes = 8 + 4 + 4 + 4 + 4 + 8 + 8 + 8;

constexpr std::uint8_t batch_type = 1, staging_step_type = 64, mark_type = 72, undo_type = 80;
// Other forms of ObjectPut and ObjectDrop.
constexpr std::uint8_t drop_stream_type = 7, save_query_type = 13, drop_query_type = 14, claimed_object_put_type = 20;
// The forms of DefineStream and Remove that change dedup ids. Each body begins with its stream.
constexpr std::uint8_t new_key_type = 35, new_key_from_now_type = 36, forgetting_remove_type = 68;
constexpr std::uint8_t forgetting_retract_type = 74;
constexpr std::uint8_t define_view_type = 6;
constexpr std::uint8_t migration_type = 91;  // a DefineStream that `migrates`
constexpr std::uint8_t rebuild_type = 92;    // and one with `rebuild`

struct SectionType {
    std::uint8_t number;
    bool (*is_of)(const Section&);
    Section (*make)();
};
template <class T>
constexpr SectionType stored_as(std::uint8_t number) {
    return {number, [](const Section& section) { return std::holds_alternative<T>(section); },
            [] { return Section(std::in_place_type<T>); }};
}
constexpr std::array section_types{stored_as<BatchSection>(batch_type),
                                   stored_as<CountsSection>(2),
                                   stored_as<CatalogPut>(3),
                                   stored_as<CatalogDrop>(4),
                                   stored_as<DefineStream>(5),
                                   stored_as<DefineView>(define_view_type),
                                   stored_as<DropStream>(drop_stream_type),
                                   stored_as<DropView>(8),
                                   stored_as<Retain>(9),
                                   stored_as<Tick>(10),
                                   stored_as<Flush>(11),
                                   stored_as<ViewLive>(12),
                                   stored_as<Leap>(15),
                                   stored_as<Relayed>(16),
                                   stored_as<RaiseFormat>(17),
                                   stored_as<ObjectPut>(18),
                                   stored_as<ObjectDrop>(19),
                                   stored_as<RenameStream>(30),
                                   stored_as<RenameView>(37),
                                   stored_as<Refresh>(38),
                                   stored_as<StopFlow>(45),
                                   stored_as<ChangeOmissions>(48),
                                   stored_as<GroupGeneration>(50),
                                   stored_as<GroupCommit>(51),
                                   stored_as<GroupDrop>(52),
                                   stored_as<GroupEpoch>(53),
                                   stored_as<Produced>(60),
                                   stored_as<NewProducer>(61),
                                   stored_as<Trim>(62),
                                   stored_as<Transaction>(63),
                                   stored_as<StagingStep>(staging_step_type),
                                   stored_as<Remove>(65),
                                   stored_as<Compact>(66),
                                   stored_as<ActivityRows>(70),
                                   stored_as<Erase>(71),
                                   stored_as<Retract>(73),
                                   stored_as<Undo>(undo_type),
                                   stored_as<Mark>(mark_type)};
static_assert(section_types.size() == std::variant_size_v<Section>);

template <class... Kind>
bool is_one_of(const Section& section) {
    return (std::holds_alternative<Kind>(section) || ...);
}

template <class... Kind>
bool has_type_of(std::uint8_t number) {
    const auto type = std::ranges::find(section_types, number, &SectionType::number);
    return type != section_types.end() && is_one_of<Kind...>(type->make());
}

// Only the frequent sections are listed, so a new kind of section counts as a definition.
bool type_may_define(std::uint8_t number) {
    return number != batch_type && number != claimed_object_put_type &&
           !has_type_of<CountsSection, Produced, Relayed, ActivityRows, Tick, Retain, Trim, Compact, ObjectPut,
                        ViewLive, GroupCommit, GroupGeneration, GroupEpoch, NewProducer, Transaction, StagingStep,
                        Refresh, Mark>(number);
}

// Whether format 2 can say it. Those sections are used whenever they can, so the encoder need not know the format.
bool fits_save_query(const ObjectPut& put) {
    return put.kind == saved_query_kind_name && put.body.size() >= saved_query_members &&
           std::all_of(put.body.begin() + saved_query_members, put.body.end(),
                       [](const std::string& member) { return member.empty(); });
}

std::uint8_t type_of(const Section& section) {
    const auto* put = std::get_if<ObjectPut>(&section);
    const auto* drop = std::get_if<ObjectDrop>(&section);
    if (put != nullptr && put->claim_epoch != 0) return claimed_object_put_type;
    if (put != nullptr && fits_save_query(*put)) return save_query_type;
    if (drop != nullptr && drop->kind == saved_query_kind_name) return drop_query_type;
    if (const auto* define = std::get_if<DefineStream>(&section); define && define->key != DefineStream::Key::same)
        return define->key == DefineStream::Key::changed ? new_key_type : new_key_from_now_type;
    if (const auto* define = std::get_if<DefineStream>(&section); define && define->migrates) return migration_type;
    if (const auto* define = std::get_if<DefineStream>(&section); define && define->rebuild) return rebuild_type;
    if (const auto* remove = std::get_if<Remove>(&section); remove && remove->forgets_ids)
        return forgetting_remove_type;
    if (const auto* retract = std::get_if<Retract>(&section); retract && retract->forgets_ids)
        return forgetting_retract_type;
    return std::ranges::find_if(section_types, [&](const SectionType& type) { return type.is_of(section); })->number;
}

// What the body of a section of this type is read into.
Result<Section> blank_section(std::uint8_t type) {
    if (type == claimed_object_put_type) return Section(ObjectPut());
    if (type == save_query_type) return Section(ObjectPut{saved_query_kind_name, "", {"", ""}});
    if (type == drop_query_type) return Section(ObjectDrop{saved_query_kind_name, ""});
    if (type == forgetting_remove_type) return Section(Remove{{}, 0, {}, true});
    if (type == forgetting_retract_type) return Section(Retract{.stream = {}, .forgets_ids = true});
    if (type == migration_type || type == rebuild_type) {
        DefineStream define;
        define.migrates = type == migration_type;
        if (type == rebuild_type) define.rebuild.emplace();
        return Section(std::move(define));
    }
    if (type == new_key_type || type == new_key_from_now_type) {
        DefineStream define;
        define.key = type == new_key_type ? DefineStream::Key::changed : DefineStream::Key::from_now;
        return Section(std::move(define));
    }
    const auto* known = std::ranges::find(section_types, type, &SectionType::number);
    if (known != section_types.end()) return known->make();
    return make_error(Errc::corrupt, "an entry has a section of unknown type ", type,
                      ": it was written by a newer version");
}

void write_section_head(MessageWriter& out, std::uint8_t type, std::size_t body_bytes) {
    CHECK(body_bytes <= UINT32_MAX);
    out(type, std::uint8_t{0}, std::uint16_t{0}, static_cast<std::uint32_t>(body_bytes));
}

// The body of each section, for a MessageWriter and for a MessageReader.
template <class Wire>
struct SectionFields {
    static constexpr bool reads = std::is_same_v<Wire, MessageReader>;
    template <class T>
    using Of = std::conditional_t<reads, T, const T>;

    Wire& wire;
    std::uint8_t type;
    Status refusal = {};  // the first reason why what was read is not valid

    void refuse_if(bool is_invalid, const char* why) {
        if (reads && is_invalid && refusal) refusal = Error{Errc::corrupt, why};
    }
    // Whether a field at the end follows, which is only written if `is_needed`.
    bool follows(bool is_needed) const { return reads ? wire.goes_on() : is_needed; }
    // A list without a count, up to the end of the body.
    void rest(auto& items, const auto& item_fields) {
        if constexpr (reads) {
            while (wire.goes_on())
                item_fields(items.emplace_back());
        } else {
            std::ranges::for_each(items, item_fields);
        }
    }
    // Of a section that has an encoding of its own.
    template <class T>
    void encoded(T& section) {
        if constexpr (!reads)
            wire.raw(section.encode());
        else if (Result<T> decoded = T::decode(wire.take(wire.left())))
            section = std::move(decoded).value();
        else
            refusal = decoded.error();
    }
    void author(Of<Author>& by) {
        if (!follows(!by.text.empty())) return;
        wire(by.key, by.text);
        refuse_if(by.text.empty(), "an entry names an author without a statement");
    }

    void operator()(Of<BatchSection>&) { CHECK(false); }  // has its own writer and reader
    void operator()(Of<CountsSection>& s) {
        wire(s.stream, s.duplicate, s.refused);
        if (follows(s.bad_times > 0)) wire(s.bad_times);
    }
    void operator()(Of<CatalogPut>& s) {
        wire(s.kind, s.name, s.statement);
        refuse_if(s.kind != ObjectKind::stream && s.kind != ObjectKind::view,
                  "an entry creates an object of an unknown kind");
        if (!follows(s.claim_epoch != 0 || !s.owner.empty())) return;
        wire(s.claim_epoch);
        refuse_if(s.claim_epoch == 0 && !wire.goes_on(), "an entry has a claim without an epoch");
        if (!follows(!s.owner.empty())) return;
        wire(s.owner);
        refuse_if(s.owner.empty(), "an entry has an owner without a name");
    }
    void operator()(Of<CatalogDrop>& s) { wire(s.id); }
    void operator()(Of<DefineStream>& s) {
        wire(s.id, s.version, s.name, s.statement);
        if (s.rebuild)
            wire(s.rebuild->from_retained, s.rebuild->takes_current_tables, s.rebuild->moves_consumers,
                 s.rebuild->read_offsets);
        CHECK(s.readers.empty() || !s.author.text.empty());
        author(s.author);
        rest(s.readers, [&](auto& reader) { wire(reader.flow, reader.name, reader.version, reader.text); });
    }
    void operator()(Of<RenameStream>& s) {
        wire(s.id, s.version, s.name, s.other, s.claim_epoch);
        author(s.author);
    }
    void operator()(Of<DefineView>& s) {
        wire(s.id, s.stream, s.name, s.statement);
        author(s.author);
    }
    void operator()(Of<RenameView>& s) {
        wire(s.id, s.checksum, s.statement, s.claim_epoch, s.author.key, s.author.text);
        rest(s.readers, [&](auto& reader) { wire(reader.flow, reader.name, reader.version, reader.text); });
    }
    void operator()(Of<DropStream>& s) {
        wire(s.id);
        if (!follows(s.with_views)) return;
        std::uint8_t way = 1;
        wire(way);
        refuse_if(way != 1, "an entry drops a stream in an unknown way");
        if constexpr (reads) s.with_views = true;
    }
    void operator()(Of<DropView>& s) {
        wire(s.id);
        author(s.author);
    }
    void operator()(Of<Retain>& s) {
        wire(s.stream, s.appended_before_ms, s.bytes_kept, s.dedup_bucket, s.version);
        if (!follows(s.cuts_last_segment || !s.kept_from.empty() || s.is_for_disk)) return;
        wire(s.cuts_last_segment);
        if (follows(!s.kept_from.empty() || s.is_for_disk)) wire.list(s.kept_from, [&](auto& offset) { wire(offset); });
        if (follows(s.is_for_disk)) wire(s.is_for_disk);
        refuse_if(!s.cuts_last_segment && s.kept_from.empty() && !s.is_for_disk,
                  "an entry of retention has a flag that is not set");
    }
    void operator()(Of<Tick>& s) { wire(s.stream); }
    void operator()(Of<Flush>& s) {
        wire(s.view);
        if (!follows(s.closes_all)) return;
        wire(s.closes_all);
        refuse_if(!s.closes_all, "an entry of a flush has a flag that is not set");
    }
    void operator()(Of<ViewLive>& s) { wire(s.view); }
    void operator()(Of<StopFlow>& s) { wire(s.flow, s.from, s.node); }
    void operator()(Of<ChangeOmissions>& s) {
        wire(s.flow, s.change);
        refuse_if(s.change > record::OmissionChange::accept, "an entry changes omissions in an unknown way");
    }
    void operator()(Of<ObjectPut>& s) {
        if (type == save_query_type) return wire(s.name, s.body[0], s.body[1]);
        if (type == claimed_object_put_type) wire(s.claim_epoch);
        wire(s.kind, s.name);
        rest(s.body, [&](auto& member) { wire(member); });
    }
    void operator()(Of<ObjectDrop>& s) {
        if (type != drop_query_type) wire(s.kind);
        wire(s.name);
    }
    void operator()(Of<Produced>& s) {
        wire(s.stream, s.partition, s.producer, s.epoch, s.first_sequence, s.last_sequence, s.base_offset);
    }
    void operator()(Of<NewProducer>&) {}
    void operator()(Of<Trim>& s) { wire(s.stream, s.partition, s.offset); }
    void operator()(Of<Remove>& s) {
        wire(s.stream, s.partition);
        offset_range_fields(wire, s.offsets);
    }
    void operator()(Of<Retract>& s) {
        wire(s.stream, s.step);
        wire.list(s.removed, [&](auto& remove) { (*this)(remove); });
        wire(s.rebuilt, s.kept, s.erased);
        refuse_if(s.step > Retract::Step::erasure, "an entry retracts events in an unknown way");
    }
    void operator()(Of<Compact>& s) {
        wire(s.stream, s.partition);
        rest(s.sizes, [&](auto& size) { wire(size.segment.from, size.segment.to, size.bytes); });
    }
    void operator()(Of<Transaction>& s) { encoded(s); }
    void operator()(Of<StagingStep>& s) { encoded(s); }
    void operator()(Of<GroupGeneration>& s) {
        wire(s.group, s.term, s.generation, s.protocol_type, s.protocol, s.leader);
        wire.list(s.members, [&](auto& member) {
            wire(member.id, member.instance_id, member.client_id, member.host, member.session_timeout_ms,
                 member.rebalance_timeout_ms, member.metadata, member.assignment);
            group_partition_fields(wire, member.partitions);
        });
    }
    void operator()(Of<GroupEpoch>& s) {
        wire(s.group, s.term, s.epoch, s.assignor, s.is_whole, s.all_members, s.all_members_bytes);
        wire.list(s.members, [&](auto& member) { consumer_member_fields(wire, member); });
        wire(s.gone);
    }
    void operator()(Of<GroupCommit>& s) {
        wire(s.group, s.term);
        group_offset_fields(wire, s.offsets);
    }
    void operator()(Of<GroupDrop>& s) {
        wire(s.group, s.term, s.if_expired);
        group_partition_fields(wire, s.partitions);
    }
    void operator()(Of<ActivityRows>& s) {
        wire(s.node, s.run, s.number);
        wire.list(s.audit, [&](auto& row) {
            wire(row.kind, row.time_ms, row.action, row.key, row.address, row.object, row.detail, row.count);
            refuse_if(static_cast<std::size_t>(row.kind) >= audit_kinds,
                      "an entry has an audit row of an unknown kind");
        });
        rest(s.usage, [&](auto& row) {
            wire(row.key, row.usage.events, row.usage.bytes, row.usage.queries, row.usage.query_us,
                 row.usage.throttled);
        });
    }
    void operator()(Of<Erase>& s) {
        wire(s.flow, s.step);
        if (s.step == Erase::Step::keyed_rows || s.step == Erase::Step::whole_keys)
            wire.list(s.row_keys, [&](auto& key) { wire(key); });
        if (s.step == Erase::Step::whole_keys) wire(s.version, s.author.key, s.author.text);
        if (s.step == Erase::Step::tombstones) wire(s.changes.from, s.changes.to, s.author.key, s.author.text);
        rest(s.keys, [&](auto& key) { wire(key.hi, key.lo); });
        refuse_if(s.step > Erase::Step::tombstones || !std::ranges::is_sorted(s.keys) ||
                      (s.step == Erase::Step::whole_keys && !std::ranges::is_sorted(s.row_keys)),
                  "an entry deletes rows in an unknown way");
    }
    void operator()(Of<Mark>& s) {
        wire(s.kind, s.statement);
        if (follows(!s.object.is_null())) wire(s.object, s.changes.from, s.changes.to);
        refuse_if(s.kind > Mark::Kind::disk, "an entry has a mark of an unknown kind");
    }
    void operator()(Of<Undo>& s) { wire(s.appends_to, s.claim_epoch, s.author.key, s.author.text, s.step); }
    void operator()(Of<Refresh>& s) {
        wire(s.view, s.step, s.term, s.began, s.checksum, s.time_ms, s.duration_ms, s.failure);
        wire(s.inherited.health, s.inherited.since_ms, s.inherited.origin, s.inherited.why, s.changes);
        refuse_if(s.step > Refresh::Step::erase, "an entry refreshes a view in an unknown way");
    }
    void operator()(Of<Leap>& s) {
        wire(s.to_ms, s.by_ms);
        refuse_if(!s.is_possible(), "an entry has an impossible clock jump");
    }
    void operator()(Of<Relayed>& s) { wire(s.start, s.number, s.outcome); }
    void operator()(Of<RaiseFormat>& s) { wire(s.to); }
};

void batch_head_fields(auto& wire, auto& s, auto&& ids) {
    wire(s.stream, s.version, s.partition, s.count, ids, s.base_offset, s.min_time_ms, s.max_time_ms);
}

// `batch`: the batch's bytes where they stand apart from the head; null: they follow it.
Result<Section> read_batch_section(std::string_view body, const std::string* batch) {
    MessageReader in(body);
    BatchSection s;
    std::uint32_t ids = 0;
    batch_head_fields(in, s, ids);
    if (!in.ok() || (s.count == 0 && s.base_offset == 0) || s.base_offset < 0 || s.partition < dead_letter_partition ||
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
    return Section(std::move(s));
}

Result<Section> read_body(std::uint8_t type, std::string_view body) {
    if (type == batch_type) return read_batch_section(body, nullptr);
    Section section = TRY(blank_section(type));
    MessageReader in(body);
    SectionFields<MessageReader> fields{in, type};
    std::visit(fields, section);
    TRY(fields.refusal);
    const auto* raise = std::get_if<RaiseFormat>(&section);
    if (raise != nullptr && in.ok() && (raise->to <= format_oldest || raise->to > format_newest))
        return make_error(Errc::corrupt, "an entry needs data ", format_text(raise->to),
                          ", which this version cannot read");
    if (!in.is_whole()) return Error{Errc::corrupt, "a section of an entry has the wrong length"};
    return section;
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
        const std::uint8_t type = in.u8();
        in.u8();
        in.u16();
        const auto body = in.bytes();
        if (!in.ok()) return Error{Errc::corrupt, "an entry is truncated inside a section"};
        entry.sections.push_back(TRY(read_body(type, body)));
    }
    if (!in.at_end()) return Error{Errc::corrupt, "an entry has bytes after its last section"};
    return entry;
}

std::shared_ptr<const EntryBuffer> buffer_of_entry(std::string bytes) {
    auto buffer = std::make_shared<EntryBuffer>();
    buffer->bytes = bytes.size();
    if (const Result<Entry> entry = decode_entry(bytes)) {
        buffer->append_time_ms = entry.value().append_time_ms;
        for (const Section& section : entry.value().sections)
            if (const auto* batch = std::get_if<BatchSection>(&section))
                buffer->saved_bytes += static_cast<std::size_t>(record::saved_bytes_of(batch->batch));
    }
    buffer->owned.push_back(std::move(bytes));
    return buffer;
}

Result<Entry> decode_entry(const EntryBuffer& buffer) {
    if (buffer.parts.empty() && !buffer.owned.empty()) return decode_entry(buffer.owned[0]);
    Entry entry;
    entry.append_time_ms = buffer.append_time_ms;
    entry.sections.reserve(buffer.parts.size());
    for (const auto& part : buffer.parts) {
        const std::string_view framed = buffer.owned[part.head];
        CHECK(framed.size() >= section_head_bytes);
        const std::string_view body = framed.substr(section_head_bytes);
        entry.sections.push_back(TRY(part.is_batch ? read_batch_section(body, &buffer.owned[part.batch])
                                                   : read_body(static_cast<std::uint8_t>(framed[0]), body)));
    }
    return entry;
}

std::optional<StagingStep> staging_step_in(std::string_view section) {
    if (section.size() < section_head_bytes || section[0] != staging_step_type) return std::nullopt;
    Result<StagingStep> step = StagingStep::decode(section.substr(section_head_bytes));
    return step ? std::optional(std::move(step).value()) : std::nullopt;
}

std::optional<ObjectId> ids_changed_by(std::string_view section) {
    const std::size_t skipped = leading_mark_bytes(section);
    section.remove_prefix(skipped);
    if (section.size() < section_head_bytes + sizeof(le64)) return std::nullopt;
    const auto type = static_cast<std::uint8_t>(section[0]);
    const ObjectId stream = ObjectId::from_packed(WireReader(section.substr(section_head_bytes)).u64());
    const bool changes = type == new_key_type || type == new_key_from_now_type || type == forgetting_remove_type ||
                         type == forgetting_retract_type || (type == undo_type && !stream.is_null()) ||
                         (type == drop_stream_type && skipped > 0);
    return changes ? std::optional(stream) : std::nullopt;
}

std::optional<ObjectId> stream_of_new_view(std::string_view section) {
    constexpr std::size_t stream_at = section_head_bytes + sizeof(le64);
    if (section.size() < stream_at + sizeof(le64) || section[0] != define_view_type) return std::nullopt;
    return ObjectId::from_packed(WireReader(section.substr(stream_at)).u64());
}

// Only the frequent sections are listed, so a new kind of section counts as a change.
bool may_change_tables(std::string_view section) {
    if (section.empty()) return false;
    if (section[0] == undo_type)
        return ids_changed_by(section).has_value();  // the other steps change no table that is there
    const auto number = static_cast<std::uint8_t>(section[0]);
    const auto type = std::ranges::find(section_types, number, &SectionType::number);
    if (type == section_types.end()) return number != claimed_object_put_type;
    return !is_one_of<Relayed, ActivityRows, Tick, Retain, Compact, ObjectPut, GroupCommit, GroupGeneration, GroupEpoch,
                      NewProducer, Transaction, StagingStep, Refresh>(type->make());
}

bool may_define(const EntryBuffer& entry) {
    if (!entry.parts.empty() || entry.owned.empty())
        return std::ranges::any_of(entry.parts, [&entry](const EntryBuffer::Part& part) {
            return type_may_define(WireReader(entry.owned[part.head]).u8());
        });
    constexpr std::size_t entry_head_bytes = 16;
    WireReader in(entry.owned[0]);
    for (in.take(entry_head_bytes); in.ok() && !in.at_end(); in.bytes()) {
        if (type_may_define(in.u8())) return true;
        in.take(section_head_bytes - sizeof(le32) - 1);
    }
    return !in.ok();
}

bool is_done_at_commit(std::string_view section) {
    return has_type_of<ActivityRows, NewProducer>(WireReader(section).u8());
}

std::size_t leading_mark_bytes(std::string_view sections) {
    if (sections.size() < section_head_bytes || sections[0] != mark_type) return 0;
    const std::size_t bytes = section_head_bytes + WireReader(sections.substr(section_head_bytes - sizeof(le32))).u32();
    return bytes < sections.size() ? bytes : 0;
}

std::string encode_batch_head(const BatchSection& s) {
    CHECK(s.fingerprints.empty() || s.fingerprints.size() == s.count);
    const std::size_t ids = s.fingerprints.size();
    const std::size_t head = batch_head_bytes + ids * 16;
    std::string bytes;
    bytes.reserve(section_head_bytes + head);
    MessageWriter out(bytes);
    write_section_head(out, batch_type, head + s.batch.size());
    batch_head_fields(out, s, static_cast<std::uint32_t>(ids));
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
        std::string bytes = encode_batch_head(*batch);
        bytes.append(batch->batch);
        return bytes;
    }
    const std::uint8_t type = type_of(section);
    std::string body, bytes;
    MessageWriter body_out(body), out(bytes);
    std::visit(SectionFields<MessageWriter>{body_out, type}, section);
    write_section_head(out, type, body.size());
    bytes.append(body);
    return bytes;
}

std::string encode_entry_head(std::int64_t append_time_ms, std::uint32_t sections) {
    std::string bytes;
    MessageWriter out(bytes);
    out(entry_magic, entry_version, std::uint16_t{0}, sections, append_time_ms);
    return bytes;
}

}  // namespace weir::log

#include "flow/change_writer.h"

#include "base/check.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/wire.h"
#include "flow/event_json.h"
#include "flow/row_changes.h"
#include "record/fingerprint.h"
#include "record/json_string.h"
#include "record/time.h"
#include "sql/flow.h"
#include "stream/row_key.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

constexpr const char *told_rows = "r", *pending_rows = "p", *window_offsets = "w";
constexpr std::size_t value_hash_bytes = 16;

// A hash that stays in the state needs no secret.
std::string hash_of_value(std::string_view value, record::FingerprintKey secret = {}) {
    const record::Fingerprint hash = record::fingerprint(secret, value);
    return concat(bytes_of(le64(hash.hi)), bytes_of(le64(hash.lo)));
}

struct PendingChange {
    std::string_view written, value;

    explicit PendingChange(std::string_view bytes) {
        WireReader in(bytes);
        if (in.u8() != 0) written = in.take(value_hash_bytes);
        value = in.take(in.left());
    }
};

}  // namespace

Result<std::unique_ptr<ChangeWriter>> ChangeWriter::open(const stream::Timeline::Options& options,
                                                         stream::StateDrafts& drafts, record::FingerprintKey secret,
                                                         EndOffset end_offset) {
    std::unique_ptr<ChangeWriter> made(new ChangeWriter(drafts, secret, std::move(end_offset)));
    made->state_ = TRY(stream::Timeline::open(options, drafts));
    return made;
}

void ChangeWriter::set_columns(const record::Schema& own, record::StreamPtr source) {
    source_ = std::move(source);
    key_members_.clear();
    members_.clear();
    hides_key_ = own.column(sql::hidden_key_column) >= 0;
    for (const record::Column& column : own.columns) {
        if (column.name == sql::hidden_key_column) continue;
        Member member{column, static_cast<std::size_t>(source_->schema.column(column.name)), {}};
        record::append_json_string(column.name, member.name);
        member.name += ':';
        if (column.source == record::ColumnSource::key) key_members_.push_back(member);
        members_.push_back(std::move(member));
    }
}

std::string ChangeWriter::object_of(const std::vector<Member>& members, const std::vector<store::Value>& row) {
    std::string json = "{";
    for (const Member& member : members) {
        append_all(json, json.size() > 1 ? "," : "", member.name);
        append_json_value(json, member.column, member.index < row.size() ? row[member.index] : store::Value());
    }
    return json += '}';
}

std::string ChangeWriter::key_of(std::string_view stored, const std::vector<store::Value>& row) const {
    std::string json = object_of(key_members_, row);
    if (!hides_key_) return json;
    json.pop_back();
    return concat(json, json.size() > 1 ? "," : "", '"', sql::hidden_key_column, "\":\"",
                  to_hex(hash_of_value(stored, secret_)), "\"}");
}

Result<std::string> ChangeWriter::window_of(std::string_view key) {
    std::optional<std::int64_t> start_ms;
    if (source_->view && source_->view->has_windows) {
        start_ms = stream::row_window_start(key);
    } else if (source_->view && source_->view->bucket_part >= 0) {
        std::vector<store::Value> parts;
        std::vector<std::string> scratch;
        TRY(view_key_values(*source_, key, parts, scratch));
        const store::Value& bucket = parts.at(static_cast<std::size_t>(source_->view->bucket_part));
        if (bucket.type == store::ValueType::text) start_ms = record::parse_time(bucket.text);
        if (bucket.type == store::ValueType::integer) start_ms = bucket.integer;
    }
    return stream::row_key_from(start_ms.value_or(INT64_MAX));
}

Result<bool> ChangeWriter::note(std::string_view key, std::string_view written, std::string_view value) {
    if (const auto earlier = TRY(state_->get_name(pending_rows, key))) written = PendingChange(*earlier).written;
    const std::string bytes = concat(written.empty() ? '\0' : '\1', written, value);
    TRY(state_->put_name(pending_rows, key, bytes));
    return bytes[0] != '\0';
}

Status ChangeWriter::put(ObjectId /*source*/, std::string_view key, const std::vector<store::Value>* row) {
    CHECK(source_ != nullptr);
    const std::string window = TRY(window_of(key)), name = concat(window, key);
    const std::string before(TRY(state_->get_name(told_rows, name)).value_or(""));
    std::string_view old_hash = std::string_view(before).substr(0, value_hash_bytes);
    const std::string_view old_key = std::string_view(before).substr(old_hash.size());
    const std::string new_key = row == nullptr ? "" : key_of(key, *row);
    if (!before.empty() && old_key != new_key) TRY(note(old_key, std::exchange(old_hash, {}), {}));
    if (row == nullptr) {
        TRY(state_->erase_name(told_rows, name));
        return spill_if_large(*state_, drafts_);
    }
    const std::string value = object_of(members_, *row), hash = hash_of_value(value);
    if (hash == old_hash) return {};
    TRY(state_->put_name(told_rows, name, hash + new_key));
    const bool was_written = TRY(note(new_key, old_hash, value));
    // After a replacement, a row that was written long ago can belong to a new window.
    if (old_hash.empty() && !TRY(state_->get_name(window_offsets, window)))
        TRY(state_->put_name(window_offsets, window,
                             bytes_of(le64(static_cast<std::uint64_t>(was_written ? 0 : end_offset_())))));
    return spill_if_large(*state_, drafts_);
}

Status ChangeWriter::remove_before(ObjectId /*source*/, std::string_view key) {
    for (const char* const items : {told_rows, window_offsets}) {
        TRY(for_each_item(*state_, drafts_, items, [&](StateItems::value_type& item) -> Result<bool> {
            if (item.first >= key) return false;
            TRY(state_->erase_name(items, item.first));
            return true;
        }));
    }
    return {};
}

Status ChangeWriter::remove_all() {
    return for_each_item(*state_, drafts_, told_rows, [this](StateItems::value_type& item) -> Result<bool> {
        const std::string_view hash = std::string_view(item.second).substr(0, value_hash_bytes);
        TRY(note(std::string_view(item.second).substr(hash.size()), hash, {}));
        TRY(state_->erase_name(told_rows, item.first));
        return true;
    });
}

Status ChangeWriter::adopt(const record::Record& written) {
    TRY(state_->erase_name(pending_rows, written.key));
    if (written.has_value) TRY(note(written.key, hash_of_value(written.value), {}));
    return spill_if_large(*state_, drafts_);
}

Status ChangeWriter::process(const InputRows& /*input*/, DerivedLog& /*log*/, FlowCounts& /*counts*/) {
    return Error{Errc::corrupt, "a stream of changes reads no events"};
}

Status ChangeWriter::end_entry(DerivedLog& log, FlowCounts& counts) {
    Status written = for_each_item(*state_, drafts_, pending_rows, [&](StateItems::value_type& item) -> Result<bool> {
        const std::string& key = item.first;
        TRY(state_->erase_name(pending_rows, key));
        PendingChange change(item.second);
        if (change.value.empty() ? change.written.empty() : change.written == hash_of_value(change.value)) return true;
        counts.seen++;
        if (change.value.size() > limits::event_bytes_max) {  // a tombstone keeps an outdated row from staying
            TRY(log.add_dead_letter({.key = {}, .value = key, .headers = {}},
                                    "the row with this key has more than 10 MB as JSON, so it became a tombstone; "
                                    "select fewer or shorter columns"));
            change.value = {};
        }
        TRY(log.add(0, {.timestamp_ms = log.append_ms(), .has_key = true, .key = key, .value = {}, .headers = {}},
                    change.value.empty() ? std::string_view() : change.value, record::ReaderVersion::tombstones,
                    false));
        return true;
    });
    if (!written || state_->bytes() <= state_bytes_max_) return written;
    return Error{Errc::too_large, "the keys of its rows have more than 4 GiB: DROP it, and give its view a KEEP"};
}

Result<std::int64_t> ChangeWriter::first_needed_offset() {
    std::int64_t first = INT64_MAX;
    TRY(state_->for_each_name(window_offsets, "", [&first](const stream::Timeline::Item& item) -> Result<bool> {
        first = std::min(first, WireReader(item.value).i64());
        return true;
    }));
    return first;
}

}  // namespace weir::apply

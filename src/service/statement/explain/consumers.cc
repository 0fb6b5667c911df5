// Compares an event's place with the positions of sinks and consumer groups.
#include "base/json.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "catalog/catalog.h"
#include "query/events.h"
#include "record/json.h"
#include "record/time.h"
#include "statement/explain/inquiry.h"

#include <algorithm>
#include <utility>

namespace weir::statement::explaining {
namespace {

bool is_same_value(const OrderedJson& written, const Cell& cell) {
    const query::OwnedValue& value = cell.value;
    if (written.is_null() || cell.is_null()) return written.is_null() && cell.is_null();
    if (value.type == store::ValueType::real) return written == value.real;
    if (value.type == store::ValueType::integer) {
        if (written.is_boolean()) return written == (value.integer != 0);
        return cell.type == "TIMESTAMP" ? written == record::format_rfc3339(value.integer) : written == value.integer;
    }
    if (written.is_string()) return written == value.text;
    return record::is_shallow_json(value.text) && written == json_or_discarded(value.text);  // a DECIMAL, or JSON
}

// A sink keeps a column's old name after a rename, so the parts of a key are compared by position.
bool is_same_key(const std::string& object, const Cells& key) {
    const OrderedJson written = record::is_shallow_json(object) ? json_or_null(object) : OrderedJson();
    return written.is_object() && std::equal(written.begin(), written.end(), key.begin(), key.end(), is_same_value);
}

bool is_before(const query::LoggedEvent& event, const std::string& cursor) {
    const Result<query::Cursor> place = query::Cursor::parse(cursor);
    return place && std::pair(event.index, event.ordinal) < std::pair(place.value().index, place.value().ordinal);
}

}  // namespace

Step explain_sink(const Inquiry& inquiry, const SinkState& sink, const Trace& source) {
    const auto is_own = [&](const SinkState::Refusal& refusal) {
        if (sink.is_keyed) return !source.rows.empty() && is_same_key(refusal.key, source.key);
        return source.event && refusal.partition == source.event->partition && refusal.offset == source.event->offset;
    };
    const std::string name = sql::quote_string(sink.name);
    const std::string letters = "SELECT * FROM sys.sink_dead_letters WHERE sink = " + name;
    if (const auto letter = std::ranges::find_if(sink.dead_letters, is_own); letter != sink.dead_letters.end()) {
        return {Fate::refused, Basis::recorded,
                concat(letter->error, "; correct the target, then run: weir sink resend ", sink.name),
                letters + (sink.is_keyed
                               ? " AND key = " + sql::quote_string(letter->key)
                               : concat(" AND partition = ", letter->partition, " AND \"offset\" = ", letter->offset))};
    }
    Step step{.query = "SELECT * FROM sys.sinks WHERE name = " + name};
    const std::string state = concat("the sink is ", sink.state, sink.error.empty() ? "" : ": ", sink.error);
    if (sink.is_keyed || !source.event) {
        step.add(sink.is_keyed ? "the delivery of single rows is not recorded"
                               : concat("its place in ", source.relation->name, " is not known"));
        if (sink.is_keyed) step.add(people_count_of(sink.changed_rows, "changed row") + " waiting");
        if (!sink.dead_letters.empty()) step.add(people_count_of(std::ssize(sink.dead_letters), "dead letter"));
        step.add(state);
    } else if (is_before(*source.event, sink.start)) {
        // RESUME ... FROM overwrites the start. Only a sink that was never changed is sure to have its first one.
        if (catalog::find_object(*inquiry.all().objects, "connector", sink.name).revision == 1)
            step = {Fate::not_reached, Basis::recorded, "the sink began after it", step.query};
        else
            step.detail = "the sink began after it; if that was by RESUME ... FROM, it may have written it before";
    } else if (!is_before(*source.event, sink.next)) {
        step = {Fate::waiting, Basis::recorded, "the sink's last recorded position is before it; " + state, step.query};
    } else if (std::ranges::any_of(sink.maybe_discarded, is_own)) {
        step.detail = "the target refused it, and its dead letter was later resent or discarded";
    } else if (sink.has_unlisted_discards) {
        step.detail = "the sink has passed it, but has also discarded refused events that are no longer listed";
    } else {
        step = {Fate::delivered, Basis::recorded, "the sink has passed it, and has no dead letter for it", step.query};
        if (sink.lacks_events) step.add("the target has lost events since, so run: weir sink verify " + sink.name);
    }
    return step;
}

Result<std::vector<GroupCommit>> read_group_commits(Inquiry& inquiry) {
    Request request = inquiry.request();
    request.stays_here = false;  // shard 0 has the groups
    request.rows_max = INT32_MAX;
    std::vector<GroupCommit> commits;
    for (const Cells& row :
         TRY(inquiry.select("SELECT group_name, stream, partition, committed FROM sys.group_offsets", request)))
        commits.push_back({row[0].value.text, row[1].value.text, static_cast<PartitionNo>(row[2].value.integer),
                           row[3].is_null() ? -1 : row[3].value.integer});
    return commits;
}

std::map<std::string, Step> explain_groups(const std::vector<GroupCommit>& commits, const Trace& source) {
    std::map<std::string, Step> steps;
    for (const GroupCommit& commit : commits) {
        if (!source.event || commit.stream != source.relation->name) continue;
        const query::LoggedEvent& event = *source.event;
        const Step unread{Fate::not_read, Basis::recorded,
                          concat("the group has committed nothing in partition ", event.partition),
                          concat("SELECT * FROM sys.group_offsets WHERE group_name = ", sql::quote_string(commit.group),
                                 " AND stream = ", sql::quote_string(commit.stream))};
        Step& step = steps.try_emplace(commit.group, unread).first->second;
        if (commit.partition != event.partition || commit.committed < 0) continue;
        if (commit.committed > event.offset) step.fate = Fate::committed;
        step.detail = concat("the group has committed offset ", commit.committed, " in partition ", event.partition);
    }
    return steps;
}

}  // namespace weir::statement::explaining

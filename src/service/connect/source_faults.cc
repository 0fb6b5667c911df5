#include "connect/source_faults.h"

#include "base/number_text.h"
#include "binder/tokens.h"
#include "catalog/mirrored_topics.h"
#include "connect/detail/model.h"
#include "connect/detail/renamed_columns.h"
#include "definitions/archive_objects.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::connect {
namespace {

using catalog::Fails;
using catalog::Fault;
using catalog::Health;
using ObjectPtr = std::shared_ptr<const apply::CatalogObject>;

template <class Value>
struct DecodedObject {
    ObjectPtr object;  // null: nothing is stored
    std::shared_ptr<const Value> value;
};

ObjectPtr state_object(const apply::ObjectMap& objects, const Definition& source, std::string_view part) {
    const auto found = objects.find({state_kind, state_name(source.id, part)});
    return found == objects.end() ? nullptr : found->second;
}

// One source, as one snapshot has it.
struct SourceView {
    const Definition& definition;
    std::int64_t defined_ms;  // the time of its last CREATE, PAUSE or RESUME
    const Progress& progress;
    std::int64_t lagging_since_ms;  // 0: its lag is within the limit
    bool is_held;
    bool is_restored;  // its stored lag dates from the backup, and is outdated

    std::string name() const { return sql::quoted_if_needed(definition.said.name); }
    bool is_copying(const SourceTable& table) const {
        return progress.slot.lsn == 0 ||
               (table.state == MirrorState::copying && !was_copied_before_tables(definition, progress, table));
    }
};

// `table` is null unless the source has tables.
std::optional<Fault> fault_of_source(const SourceView& source, const record::Stream& filled, const SourceTable* table) {
    const Definition& definition = source.definition;
    const Progress& progress = source.progress;
    const auto fault = [&](Health health, std::int64_t since_ms, const auto&... what) {
        const std::string subject =
            filled.is_table() && table != nullptr
                ? concat("the mirror ", filled.name, " of source ", source.name())
                : concat(definition.noun(), ' ', source.name(), ", which fills ", filled.name, ',');
        Fault made{filled.name, health, since_ms, concat(subject, ' ', what...)};
        made.is_copying = table != nullptr && source.is_copying(*table);
        // Totals over a part of the rows have never existed in the database, so they are not merely behind.
        // If a migration has emptied the mirror, add_mixed_values() says so, and names that cause.
        if (made.is_copying && filled.is_table() && !table->is_filled && !table->mixed_ms.contains(0))
            made.health = std::max(health, Health::incomplete);
        return made;
    };
    // A relation has been stale since the first of several troubles that follow each other.
    const auto earliest = [&](std::int64_t fallback_ms) {
        std::int64_t since_ms = fallback_ms;
        for (const std::int64_t ms :
             {progress.stuck_since_ms(), progress.fault_ms, table != nullptr ? table->fault_ms : 0})
            if (ms != 0 && (since_ms == 0 || ms < since_ms)) since_ms = ms;
        return since_ms;
    };
    if (table != nullptr && table->state == MirrorState::retired) {
        Fault retired = fault(Health::stopped, table->fault_ms, "is retired: ", table->error);
        retired.is_expected = true;
        return retired;
    }
    // A PAUSE cures nothing.
    if (progress.state == ConnectorState::stopped && (progress.revision == definition.revision || definition.is_paused))
        return fault(Health::stopped, earliest(0), "has stopped: ", progress.error);
    if (table != nullptr && table->state == MirrorState::stopped)
        return fault(Health::stopped, earliest(0), "has stopped: ", table->error);
    if (definition.is_paused)
        return fault(Health::behind, earliest(source.defined_ms), "is paused. To continue: RESUME ",
                     definition.said.is_source ? "SOURCE " : "SINK ", source.name());
    if (source.is_held)
        return fault(Health::behind, earliest(0), "is on hold after a restore. To continue: weir archive resume");
    if (progress.state == ConnectorState::retrying)
        return fault(Health::behind, earliest(0), "is retrying: ", progress.error);
    if (table != nullptr && source.is_copying(*table)) {
        const std::int64_t since_ms = earliest(0) != 0 ? earliest(0) : source.defined_ms;
        return table->error.empty() ? fault(Health::behind, since_ms, "is copying ", table->current_target(),
                                            ". Wait for the copy, whose progress is in sys.source_tables")
                                    : fault(Health::behind, since_ms, "is retrying: ", table->error);
    }
    if (source.is_restored) return fault(Health::behind, earliest(0), "has not caught up since the data was restored");
    if (source.lagging_since_ms != 0)
        return fault(Health::behind, source.lagging_since_ms, "lags by more than alerts.lag. See sys.",
                     definition.noun(), 's');
    return std::nullopt;
}

std::optional<Fault> fault_of_topic(const SourceView& source, const record::Stream& filled,
                                    const MirroredTopic& topic) {
    if (topic.state == TopicState::promoted) return std::nullopt;
    std::optional<Fault> fault = fault_of_source(source, filled, nullptr);
    const auto own = [&](Health health, const std::string& what) {
        return Fault{filled.name, health, topic.since_ms,
                     concat("the mirror ", filled.name, " of source ", source.name(), what)};
    };
    if (topic.state == TopicState::stopped) return own(Health::stopped, " has stopped: " + topic.error);
    if (fault || topic.state != TopicState::copying) return fault;
    Fault copying = own(Health::behind, " is copying its topic. It will catch up by itself");
    copying.is_copying = true;
    return copying;
}

void add_dropped_columns(const Definition& source, const SourceTable& table, const record::Stream& mirror,
                         std::vector<Fault>& faults) {
    for (const MirroredColumn& column : table.columns) {
        if (!column.is_dropped) continue;
        for (const record::Column& own : mirror.schema.columns) {
            const bool is_it = own.path.size() == 1 && own.path[0].name == column.path &&
                               (column.own_number == 0 || own.number == column.own_number);
            if (!is_it) continue;
            faults.push_back(catalog::lost_column(
                mirror.name, own.name, column.dropped_ms,
                concat(source.database_name(), " has dropped the column ", own.name, " of the mirror ", mirror.name,
                       ". Drop or change each flow that reads it, even through a * in a plain view, then ALTER TABLE ",
                       sql::quoted_if_needed(mirror.name), " DROP COLUMN ", sql::quoted_if_needed(own.name))));
        }
    }
}

std::string skipped_data_advice(const Definition& source) {
    return concat(". See sys.source_errors. When that is corrected or does not matter, run ALTER SOURCE ",
                  sql::quoted_if_needed(source.said.name), " ACCEPT ERRORS");
}

// `accepted_ms`: the time up to which ACCEPT ERRORS has accepted them.
void add_refused_values(const Definition& source, const SourceTable& table, const record::Stream& mirror,
                        std::int64_t accepted_ms, std::vector<Fault>& faults) {
    for (const auto& [number, ms] : table.refused_ms) {
        const int place = number == 0 ? -1 : mirror.schema.numbered(number);
        if (ms <= accepted_ms || (number != 0 && place < 0)) continue;
        const std::string column = place < 0 ? "" : mirror.schema.columns[static_cast<std::size_t>(place)].name;
        const std::string what =
            column.empty() ? " lacks rows or values that it cannot hold"
                           : concat(" has replaced values that its column ", column, " cannot hold, usually with NULL");
        // It has no time, because only that of the last refusal is known.
        faults.push_back(catalog::lost_column(mirror.name, column, 0,
                                              concat("the mirror ", mirror.name, what, skipped_data_advice(source)),
                                              Fails::none));
    }
}

// As during a first copy, the totals have never existed in the database.
void add_mixed_values(const Definition& source, const SourceTable& table, const record::Stream& mirror,
                      std::vector<Fault>& faults) {
    for (const auto& [number, ms] : table.mixed_ms) {
        const int place = number == 0 ? -1 : mirror.schema.numbered(number);
        if (number != 0 && place < 0) continue;
        const std::string column = place < 0 ? "" : mirror.schema.columns[static_cast<std::size_t>(place)].name;
        Fault& fault = faults.emplace_back(catalog::lost_column(
            mirror.name, column, ms,
            concat("a migration in ", source.database_name(), " has changed the ",
                   column.empty() ? "rows" : "values in column " + column, " of the mirror ", mirror.name,
                   ", and source ", sql::quoted_if_needed(source.said.name),
                   " has not copied all of them yet. Wait for the copy, whose progress is in sys.source_tables")));
        fault.is_expected = true;
    }
}

// By id, because the name may be somebody else's by now.
const record::Stream* filled_relation(const catalog::CatalogSnapshot& present, const std::string& name,
                                      std::uint64_t id) {
    const auto* const found = present.streams.find(name);
    return found != nullptr && found->value->id.packed() == id ? found->value.get() : nullptr;
}

// Queries can find a new mirror before the source has stored its id.
const record::Stream* mirror_of(const catalog::CatalogSnapshot& present, const SourceTable& table) {
    const bool is_being_created = table.is_created && table.relation_id == 0 && table.state == MirrorState::copying;
    if (!is_being_created) return filled_relation(present, table.relation, table.relation_id);
    const auto* const found = present.streams.find(table.relation);
    return found != nullptr ? found->value.get() : nullptr;
}

template <class State>
std::int64_t fault_time(const State& next, const State& before, bool is_first, std::int64_t now_ms) {
    constexpr auto running = decltype(State::state)::running;
    if (next.state == running) return 0;
    return is_first || before.state == running ? now_ms : before.fault_ms;
}

// While a file cannot be opened, finishing other files does not end the wait.
std::int64_t waiting_time(const Progress& next, const Progress& before, std::int64_t now_ms) {
    if (next.lag == 0) return 0;
    const bool has_finished_work = next.position != before.position || next.lag < before.lag;
    const bool is_new_wait = before.waiting_since_ms == 0 || (has_finished_work && next.unreadable == 0);
    return is_new_wait ? now_ms : before.waiting_since_ms;
}

}  // namespace

struct SourceFaults::Connector {
    DecodedObject<Definition> definition;
    DecodedObject<Progress> progress = {};
    DecodedObject<std::vector<Refusal>> refusals = {};  // not read for a source with tables
    std::int64_t accepted = 0;                          // as accepted_part has it
    std::vector<DecodedObject<SourceTable>> tables = {};
    std::vector<DecodedObject<MirroredTopic>> topics = {};

    // Brings the state of a source up to date.
    void refresh(const apply::ObjectMap& objects) {
        const Definition& source = *definition.value;
        if (ObjectPtr object = state_object(objects, source, progress_part);
            !progress.value || object != progress.object) {
            Progress now = decode_progress(find_state(objects, source.id, progress_part).text);
            if (now.epoch != source.epoch) now = {};
            progress = {std::move(object), std::make_shared<const Progress>(std::move(now))};
        }
        accepted = leading_number<std::int64_t>(find_state(objects, source.id, accepted_part).text);
        if (ObjectPtr object = state_object(objects, source, errors_part);
            source.said.is_source && !source.has_tables() && object != refusals.object)
            refusals = {std::move(object), std::make_shared<const std::vector<Refusal>>(
                                               decode_refusals(find_state(objects, source.id, errors_part).text))};
        const auto stored = catalog::states_with_prefix(objects, state_name(source.id, topic_part("")));
        topics.resize(stored.size());
        for (std::size_t at = 0; at < stored.size(); at++)
            if (const ObjectPtr& object = stored[at].second; topics[at].object != object)
                topics[at] = {object, std::make_shared<const MirroredTopic>(decode_topic(object->body[2]))};
        for (std::size_t index = 0; source.has_tables(); index++) {
            ObjectPtr object = state_object(objects, source, table_part(index));
            if (index < tables.size() && tables[index].object == object) continue;
            std::optional<SourceTable> table = table_at(objects, source, index);
            if (!table) return tables.resize(index);
            if (index == tables.size()) tables.emplace_back();
            tables[index] = {std::move(object), std::make_shared<const SourceTable>(std::move(*table))};
        }
    }

    // The files and records that the source has given up on since the last ACCEPT ERRORS.
    void add_skipped_data(const record::Stream& filled, std::vector<Fault>& faults) const {
        if (!refusals.value) return;
        const auto first =
            std::ranges::find_if(*refusals.value, [this](const Refusal& one) { return one.number > accepted; });
        if (first == refusals.value->end()) return;
        const Definition& source = *definition.value;
        faults.push_back(
            catalog::lost_column(filled.name, "", first->time_ms,
                                 concat("source ", sql::quoted_if_needed(source.said.name), ", which fills ",
                                        filled.name, ", has skipped data", skipped_data_advice(source)),
                                 Fails::none));
    }

    void add_faults(const catalog::CatalogSnapshot& present, std::int64_t lag_ms_max, std::uint32_t log,
                    std::vector<Fault>& faults) const {
        const Definition& source = *definition.value;
        const std::int64_t stuck_since_ms = progress.value->stuck_since_ms();
        const std::int64_t lag_ms =
            progress.value->slot.lag_ms + (stuck_since_ms == 0 ? 0 : progress.object->updated_at_ms - stuck_since_ms);
        const SlotPosition& at = progress.value->slot;
        const bool is_restored = at.is_restored || has_unnoted_restore(source, at, log);
        const SourceView view{source,
                              definition.object->updated_at_ms,
                              *progress.value,
                              lag_ms > lag_ms_max ? progress.object->updated_at_ms - lag_ms : 0,
                              apply::is_held(*present.objects),
                              is_restored};
        const auto add = [&](const record::Stream* filled, const SourceTable* table) {
            if (filled == nullptr) return;
            if (std::optional<Fault> fault = fault_of_source(view, *filled, table)) faults.push_back(std::move(*fault));
            add_skipped_data(*filled, faults);
            if (table == nullptr || !filled->is_table()) return;
            add_refused_values(source, *table, *filled, accepted, faults);
            add_mixed_values(source, *table, *filled, faults);
            add_dropped_columns(source, *table, *filled, faults);
            add_taken_names(present, source, *table, *filled, faults);
        };
        if (source.makes_calls())
            add(filled_relation(present, source.said.call.stream, source.answers_id), nullptr);
        else if (!source.has_tables())
            add(filled_relation(present, source.said.relation, source.relation_id), nullptr);
        for (const DecodedObject<SourceTable>& table : tables)
            add(mirror_of(present, *table.value), table.value.get());
        for (const DecodedObject<MirroredTopic>& topic : topics) {
            const auto* const filled = filled_relation(present, topic.value->name, topic.value->stream_id);
            if (filled == nullptr) continue;
            if (std::optional<Fault> fault = fault_of_topic(view, *filled, *topic.value))
                faults.push_back(std::move(*fault));
            if (topic.value->lost > 0) add_skipped_data(*filled, faults);
        }
    }
};

catalog::Findings SourceFaults::find(const catalog::CatalogSnapshot& present, std::int64_t lag_ms_max,
                                     std::uint32_t log) {
    const apply::ObjectMap& objects = *present.objects;
    const std::shared_ptr<const Connectors> before = decoded_.get();
    auto all = std::make_shared<Connectors>();
    catalog::Findings findings;
    for (auto at = objects.lower_bound({definition_kind, ""});
         at != objects.end() && at->first.first == definition_kind; ++at) {
        const auto& [name, object] = *at;
        const auto known = before->find(name.second);
        std::shared_ptr<const Connector>& connector = (*all)[name.second];
        if (known != before->end() && known->second->definition.object == object)
            connector = known->second;
        else
            connector = std::make_shared<const Connector>(
                Connector{{object, std::make_shared<const Definition>(decode_definition(object->body[2]))}});
        const Definition& definition = *connector->definition.value;
        if (!definition.said.is_source && !definition.makes_calls()) continue;
        if (const auto* const answers = filled_relation(present, definition.said.call.stream, definition.answers_id))
            findings.links.push_back({ObjectId::from_packed(definition.relation_id), answers->id, answers->name});
        auto source = std::make_shared<Connector>(*connector);
        source->refresh(objects);
        source->add_faults(present, lag_ms_max, log, findings.faults);
        connector = std::move(source);
    }
    decoded_.set(std::move(all));
    return findings;
}

std::string with_fault_time(std::string_view part, std::string text, std::string_view stored, std::int64_t now_ms) {
    if (part == progress_part) {
        Progress next = decode_progress(text);
        const Progress before = decode_progress(stored);
        next.fault_ms = fault_time(next, before, stored.empty(), now_ms);
        next.waiting_since_ms = waiting_time(next, before, now_ms);
        return encode_progress(next);
    }
    if (!part.starts_with(table_part_prefix)) return text;
    SourceTable next = decode_source_table(text);
    next.fault_ms = fault_time(next, decode_source_table(stored), stored.empty(), now_ms);
    return encode_source_table(next);
}

}  // namespace weir::connect

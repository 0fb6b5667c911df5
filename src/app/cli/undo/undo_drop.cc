// Brings back a dropped object, and the flows that went with it.
#include "base/ascii.h"
#include "binder/tokens.h"
#include "cli/undo/undo.h"
#include "os/clock.h"
#include "record/time.h"
#include "sql/statement.h"

#include <algorithm>
#include <map>
#include <utility>
#include <variant>

namespace weir::cli {
namespace {

using apply::NameType;
using catalog::LiveShard;

constexpr std::string_view old_rows_suffix = "_before_undo";

// Whether a flow that was bound to `before` finds the same columns in `now`.
bool has_same_columns(const record::Stream& before, const std::string& statement, const LiveShard::Object& now) {
    if (now.statement == statement) return true;
    const auto parsed = sql::parse(now.statement);
    const auto* create = parsed ? std::get_if<sql::CreateStream>(&parsed.value()) : nullptr;
    return create != nullptr && std::ranges::all_of(before.schema.columns, [create](const record::Column& column) {
               const auto same = std::ranges::find(create->schema.columns, column.name, &record::Column::name);
               return same != create->schema.columns.end() && same->number == column.number &&
                      same->stored_type() == column.stored_type();
           });
}

class DropUndo {
  public:
    explicit DropUndo(Undoing& undo) : undo_(undo), then_(undo.past.definitions()) {
        for (const auto& stream : then_.streams)
            objects_.emplace(stream.value->id, stream.value);
        for (const auto& flow : then_.views)
            objects_.emplace(flow.value->id, then_.source(flow.name));
    }

    Status run(const record::Stream& object) {
        newer_ = TRY(find_newer_events(undo_, object));
        TRY(add(object, undo_.options.as.empty() ? object.name : undo_.options.as));
        if (newer_) TRY(describe_newer_events(undo_, object, *newer_, parts_[0].line));
        const auto is_restored = [this](ObjectId source) { return find(source) != nullptr; };
        for (const apply::ViewPtr& flow : then_.flows_in_order()) {
            const bool stays = !undo_.options.as.empty() && undo_.live.find(flow->id) != nullptr;
            if (!stays && std::ranges::any_of(flow->sources, is_restored)) TRY(add(*objects_.at(flow->id), flow->name));
        }
        for (Part& part : parts_)
            TRY(compare(part));
        TRY(note_connectors("sink", "SINKS"));
        TRY(note_connectors("source", "SOURCES"));
        for (Part& part : parts_)
            if (undo_.may_change()) TRY(restore(part));
        for (Part& part : parts_)
            TRY(report(part));
        undo_.console.say(
            "In the sys tables, restored objects get new ids and a row in sys.changes, and sys.fields is "
            "sampled again.\nA flow that is computed again gets a new creation time, counters, "
            "watermarks, open windows and late events.");
        return {};
    }

  private:
    struct Part {
        const record::Stream* def = nullptr;
        UndoLine line;
        bool is_there = false;      // an earlier run has restored it
        bool differs = false;       // from what it was
        std::string obstacle = {};  // why it cannot come back
    };

    Part* find(ObjectId id) {
        const auto at = std::ranges::find(parts_, id, [](const Part& part) { return part.def->id; });
        return at == parts_.end() ? nullptr : &*at;
    }

    std::vector<ObjectId> sources_of(const Part& part) const {
        const apply::ViewPtr flow = then_.flow(part.def->name);
        return flow != nullptr ? flow->sources : std::vector<ObjectId>();
    }

    bool is_same(const LiveShard::Object& now, ObjectId former) const {
        const apply::UndoRecord* const record = undo_.live.undo_of(now.id);
        return now.id == former || (record != nullptr && record->former == former);
    }

    Status add(const record::Stream& def, const std::string& name) {
        const NameType type = def.view ? NameType::view : def.is_table() ? NameType::table : NameType::stream;
        Part part{&def, {name, type}};
        const LiveShard::Object* const now = undo_.live.find(name);
        part.is_there = now != nullptr && is_same(*now, def.id);
        const bool is_replaced = now != nullptr && newer_ && newer_->stream && newer_->stream->id == now->id;
        if (now != nullptr && !part.is_there && !is_replaced) part.obstacle = "another object has its name";
        for (const ObjectId source : sources_of(part))
            if (!part.is_there && part.obstacle.empty()) part.obstacle = obstacle_in(source);
        if (!parts_.empty() && !undo_.options.as.empty())
            part.obstacle = concat("it reads ", parts_[0].def->name, ", and --as restores only that");
        if (part.obstacle.empty()) TRY(expire(part, part.is_there ? now : nullptr));
        parts_.push_back(std::move(part));
        return {};
    }

    std::string obstacle_in(ObjectId source) {
        const record::Stream& def = *objects_.at(source);
        if (const Part* restored = find(source))
            return restored->obstacle.empty() ? "" : concat("it reads ", def.name, ", which is not restored");
        const LiveShard::Object* const now = undo_.live.find(def.name);
        if (now == nullptr) return concat("it reads ", def.name, ", which is gone: undo that first");
        const std::string& statement = def.view ? then_.flow(def.name)->statement : def.statement;
        if (is_same(*now, source) && has_same_columns(def, statement, *now)) return {};
        return concat("it reads ", def.name, ", which has been replaced or altered since");
    }

    // Removes expired events from the copy, so that flows are compared without them.
    Status expire(Part& part, const LiveShard::Object* now) {
        const record::Stream& def = *part.def;
        if (part.line.type != NameType::stream) return {};
        const std::int64_t retain_ms = std::max(def.retain_ms, undo_.retain_ms);
        const apply::PastShard::Expiry expiry = undo_.past.expiry(def.id, undo_.live.now_ms - retain_ms);
        undo_.past.cut(def.id, now != nullptr ? now->start_offsets : expiry.starts);
        part.line.count = expiry.events - expiry.expired;
        if (expiry.expired == 0 || now != nullptr) return {};
        const std::string loss =
            concat("RETAIN ", record::format_duration(retain_ms), " of ", def.name, " removes ",
                   people_count(expiry.expired), " of its ", people_count_of(expiry.events, "event"), " at once");
        if (expiry.expired == expiry.events && parts_.empty())
            return make_error(Errc::conflict, loss, "; nothing was changed: give it a longer one with --retain");
        undo_.risks.push_back(loss + ". To keep them, give it a longer one with --retain");
        part.line.notes.push_back(concat(people_count_of(expiry.expired, "event"), " expired since"));
        return {};
    }

    Status compare(Part& part) {
        std::vector<std::string>& notes = part.line.notes;
        const ObjectId id = part.def->id;
        if (part.line.type != NameType::stream) part.line.count = TRY(undo_.past.count_rows(id));
        if (!part.obstacle.empty()) return {};
        if (!part.def->view && undo_.live.shard != ShardId() && &part == parts_.data())
            notes.emplace_back("consumer groups lose their offsets, because shard 0 has those");
        const bool is_built = undo_.past.is_built_again(id);
        for (const ObjectId source : sources_of(part)) {
            const record::Stream& def = *objects_.at(source);
            const Part* const restored = find(source);
            if (restored != nullptr && restored->differs && is_built) {
                part.differs = true;
                notes.push_back(concat("it reads ", def.name, ", which is different"));
            }
            const LiveShard::Object* const now = undo_.live.find(def.name);
            if (restored == nullptr && now != nullptr && !def.is_table() && undo_.past.cut(source, now->start_offsets))
                notes.push_back(concat("it lacks events that ", def.name, " got later, and that have expired"));
        }
        if (const apply::ViewPtr flow = then_.flow(part.def->name); flow && flow->state.is_stopped() && !is_built)
            notes.emplace_back("it had stopped, and lacks what came between that and the DROP");
        if (!is_built) return {};
        const apply::PastShard::Rehearsal rehearsal = TRY(undo_.past.rehearse(id));
        if (rehearsal.closed_before_ms != INT64_MIN)
            notes.push_back(concat("the windows that start before ", record::format_rfc3339(rehearsal.closed_before_ms),
                                   " have their saved rows, and take no more events"));
        if (!rehearsal.difference.empty()) notes.push_back(rehearsal.difference);
        part.differs = part.differs || !rehearsal.difference.empty();
        return {};
    }

    // A connector belongs to the id that its object had. One that an earlier run has listed may have been resumed.
    Status note_connectors(std::string_view kind, std::string_view plural) {
        if (!undo_.options.as.empty()) return {};
        return undo_.server.select(concat("SHOW ", plural), [&](const std::vector<Cell>& row) {
            const std::string name = sql::quoted_if_needed(row.at(0).text);
            for (Part& part : parts_) {
                if (part.is_there || !same_text(part.def->name, row.at(1).text)) continue;
                part.line.notes.push_back(
                    concat("the ", kind, ' ', name, " does not go on by itself: see SHOW ", plural));
            }
            return Status();
        });
    }

    Status send(const apply::PastShard::Wanted& wanted) {
        apply::UndoStep step{wanted.name, undo_.past.moment(), os::random_u64(), 0, {}};
        return undo_.past.send_object(wanted, [&](apply::UndoStep::Body&& body) -> Status {
            if (newer_ && wanted.id == parts_[0].def->id && std::holds_alternative<apply::UndoShow>(body))
                TRY(set_newer_events_aside(undo_, *newer_, wanted.name));
            step.body = std::move(body);
            TRY(undo_.server.send(undo_.live.shard, step));
            step.number++;
            return {};
        });
    }

    // Returns the server's reason if it refuses this object. Other errors end the command.
    Result<std::string> try_to_send(const apply::PastShard::Wanted& wanted) {
        undo_.console.say("restoring ", printable(wanted.name));
        const Status sent = send(wanted);
        if (sent) return std::string();
        if (!undo_.server.was_refused()) return sent.error();
        TRY(undo_.server.send(undo_.live.shard, {wanted.name, {}, 0, 0, apply::UndoCancel()}));
        return sent.error().detail;
    }

    bool is_per_customer_now(ObjectId id) const {
        const LiveShard::Object* const now = undo_.live.find(id);
        if (now == nullptr) return false;
        const auto create = sql::parse_as<sql::CreateStream>(now->statement);
        return create && !create.value().customers.column.empty();
    }

    Status restore(Part& part) {
        for (const ObjectId source : sources_of(part))
            if (part.obstacle.empty() && find(source) != nullptr) part.obstacle = obstacle_in(source);
        if (part.obstacle.empty() && !part.is_there)
            part.obstacle = TRY(
                try_to_send({part.def->id, part.line.name, undo_.retain_ms, false, is_per_customer_now(part.def->id)}));
        if (newer_ && &part == parts_.data()) {
            if (!part.obstacle.empty())
                return make_error(
                    Errc::conflict, part.line.name, " cannot be restored: ", part.obstacle,
                    ". Choose a new name with --as, and end an undo that sys.undos still shows with --cancel");
            TRY(append_newer_events(undo_, *newer_, part.line));
        }
        // Its readers can only be created once it is built.
        for (std::int64_t pause_ms = 10; part.obstacle.empty(); pause_ms = std::min<std::int64_t>(2 * pause_ms, 1000)) {
            undo_.live = TRY(undo_.server.look(undo_.live.shard));
            const LiveShard::Object* const now = undo_.live.find(part.line.name);
            if (now == nullptr || now->state.is_stopped())
                part.obstacle = now == nullptr ? "it was dropped again" : "it has " + now->state.text();
            if (now == nullptr || !now->state.is_building()) break;
            TRY(undo_.server.pause(pause_ms));
        }
        // A refreshed view is built by its first run. Without a result, the server refuses the flows that join it.
        if (const apply::ViewPtr flow = then_.flow(part.def->name);
            part.obstacle.empty() && flow && flow->type == apply::FlowType::refreshed_view) {
            const Status ran = undo_.server.select("REFRESH MATERIALIZED VIEW " + sql::quoted_name(part.line.name),
                                                   [](const std::vector<Cell>&) { return Status(); });
            if (!ran) part.line.notes.push_back("it has no result yet: " + ran.error().detail);
            TRY(undo_.server.pause());
        }
        return {};
    }

    Status report(Part& part) {
        UndoLine& line = part.line;
        UndoLine old{concat(part.def->name, old_rows_suffix),
                     line.type == NameType::stream ? NameType::stream : NameType::table, line.count};
        if (line.type == NameType::stream) old.count = undo_.past.expiry(part.def->id, INT64_MIN).events;
        if (part.is_there) line.notes.insert(line.notes.begin(), "it was restored before");
        if (!part.obstacle.empty()) {
            undo_.is_partial = undo_.is_partial || undo_.options.as.empty() || &part == parts_.data();
            line = {line.name, line.type, -1, {"not restored: " + part.obstacle}};
        }
        if (part.differs || (newer_ && &part != parts_.data())) line.count = -1;
        const bool has_old = (part.differs || !part.obstacle.empty()) && then_.flow(part.def->name) != nullptr;
        if (has_old && !undo_.options.keeps_old_rows)
            line.notes.push_back("--old-rows saves what it had as " + old.name);
        undo_.lines.push_back(std::move(line));
        if (!has_old || !undo_.options.keeps_old_rows) return {};
        const LiveShard::Object* const now = undo_.live.find(old.name);
        const apply::UndoRecord* const record = now != nullptr ? undo_.live.undo_of(now->id) : nullptr;
        const bool is_saved = record != nullptr && record->moment == undo_.past.moment();
        const std::string refusal =
            is_saved || !undo_.may_change() ? "" : TRY(try_to_send({part.def->id, old.name, undo_.retain_ms, true}));
        undo_.is_partial = undo_.is_partial || !refusal.empty();
        old.notes.push_back(refusal.empty() ? concat("what ", part.def->name, " had") : "not saved: " + refusal);
        undo_.lines.push_back(std::move(old));
        return {};
    }

    Undoing& undo_;
    const apply::Definitions& then_;
    std::map<ObjectId, record::StreamPtr> objects_;  // of the copy
    std::vector<Part> parts_;                        // the object, then each flow after its sources
    std::optional<NewerEvents> newer_;
};

}  // namespace

Status undo_drop(Undoing& undo, const record::Stream& object) {
    return DropUndo(undo).run(object);
}

}  // namespace weir::cli

// What comes back after a removal arrives as new events. This walks the lineage, and says what each reader will see.
#include "base/ascii.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "cli/undo/undo.h"
#include "record/time.h"
#include "sql/statement.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <utility>
#include <variant>

namespace weir::cli {
namespace {

using apply::NameType;
using catalog::LiveShard;

constexpr std::size_t compared_times_max = 2'000;

// This also matches a column with such a name, which only causes a needless warning.
bool has_any_word(const std::string& statement, std::initializer_list<const char*> words) {
    return std::ranges::any_of(sql::names_in(statement), [&words](const sql::Token& token) {
        return std::ranges::any_of(words, [&token](const char* word) { return token.is_word(word); });
    });
}

class ReaderWalk {
  public:
    ReaderWalk(Undoing& undo, const LiveShard::Object& source, const record::Schema& schema)
        : undo_(undo), source_(source), schema_(schema) {}

    Status run() {
        TRY(look_at_missing());
        TRY(read_sinks());
        // A relation is visited again when another path makes its harm worse, so three times at most.
        for (waiting_ = {{&source_, Harm::none}}; !waiting_.empty();) {
            const Input input = waiting_.back();
            waiting_.pop_back();
            for (const LiveShard::Object& flow : undo_.live.objects)
                if (std::ranges::count(flow.sources, input.relation->id) > 0) add(flow, effect_on(flow, input));
            add_sinks(input);
            TRY(add_groups(input));
        }
        std::vector<std::string> twice;
        for (auto& [line, harm] : readers_) {
            if (harm == Harm::twice) twice.push_back(line.name);
            if (harm == Harm::wrong) undo_.risks.push_back(concat(line.name, ": ", line.notes[0]));
            undo_.lines.push_back(std::move(line));
        }
        if (!twice.empty())
            undo_.risks.push_back(concat("these readers will get the events a second time: ", join_with(twice, ", ")));
        if (source_.type == NameType::table &&
            TRY(undo_.server.select_number(
                "SELECT count(*) FROM sys.source_tables WHERE state <> 'skipped' AND relation = " +
                sql::quote_string(source_.name))) > 0)
            undo_.risks.push_back(source_.name + " is a mirror, and its source may no longer have these rows");
        return {};
    }

  private:
    enum class Harm : std::uint8_t { none, wrong, twice };
    struct Effect {
        Harm harm = Harm::none;
        std::string note;
    };
    struct Input {
        const LiveShard::Object* relation = nullptr;
        Harm harm = Harm::none;

        bool has_rows() const { return relation->type != NameType::stream; }
    };

    Status look_at_missing() {
        if (source_.type != NameType::stream) return {};
        std::set<std::int64_t> times;
        TRY(undo_.past.send_missing([&](apply::UndoResend&& resend) -> Status {
            first_offsets_.try_emplace(resend.partition, resend.former.from);
            auto records =
                TRY(record::RecordIterator::open(TRY(record::read_batch(resend.batch)), resend.batch.size()));
            for (record::Record one; times.size() <= compared_times_max && TRY(records.next(one));)
                times.insert(one.timestamp_ms);
            return {};
        }));
        if (schema_.time_column() < 0 || schema_.lenient || schema_.keeps_all() || times.size() > compared_times_max)
            return {};
        std::string list;
        for (const std::int64_t time_ms : times)
            append_all(list, list.empty() ? "'" : ",'", record::format_rfc3339(time_ms), '\'');
        const std::string& column = schema_.columns[static_cast<std::size_t>(schema_.time_column())].name;
        const std::int64_t ties =
            TRY(undo_.server.select_number(concat("SELECT 1 FROM ", sql::quoted_name(source_.name), " WHERE CAST(",
                                                  sql::quoted_name(column), " AS TIMESTAMP) IN (", list, ") LIMIT 1")));
        is_ordered_by_time_ = ties == 0;
        return {};
    }

    Status read_sinks() {
        return undo_.server.select("SELECT relation, statement FROM sys.sinks",
                                   [this](const std::vector<Cell>& row) -> Status {
                                       sql::Statement parsed = TRY(sql::parse(row.at(1).text));
                                       if (auto* sink = std::get_if<sql::ChangeConnector>(&parsed))
                                           sinks_.emplace_back(std::move(*sink)).relation = row.at(0).text;
                                       return {};
                                   });
    }

    // Returns false if the reader is listed already, with at least this harm.
    bool list(UndoLine line, const Effect& effect) {
        line.notes = {effect.note};
        const auto same = std::ranges::find_if(readers_, [&line](const auto& reader) {
            return reader.first.name == line.name && reader.first.reader_kind == line.reader_kind;
        });
        if (same != readers_.end() && same->second >= effect.harm) return false;
        (same == readers_.end() ? readers_.emplace_back() : *same) = {std::move(line), effect.harm};
        return true;
    }

    void add(const LiveShard::Object& relation, const Effect& effect) {
        if (relation.id != source_.id && list({relation.name, relation.type}, effect))
            waiting_.push_back({&relation, effect.harm});
    }

    static Effect follows(const Input& input) {
        if (input.harm == Harm::none)
            return {Harm::none, "it follows the rows of " + input.relation->name + " from now on"};
        return {Harm::wrong, concat("it reads ", input.relation->name, ", which may get wrong values")};
    }

    Effect effect_on(const LiveShard::Object& flow, const Input& input) const {
        if (input.has_rows()) {
            Effect effect = follows(input);
            const auto view = sql::stored_view(flow.statement);
            if (has_any_word(flow.statement, {"JOIN"}) && !(view && view.value().is_row_view))
                effect.note += ". The events that it has joined in the meantime stay without these rows";
            return effect;
        }
        const bool is_direct = input.relation == &source_;
        const record::StreamPtr then = undo_.past.definitions().source(flow.name);
        if (flow.type == NameType::table) {
            // A compacted stream gets only the last event of a key. A table forgets a deleted key after some days.
            const bool is_safe =
                is_direct && then != nullptr && then->id == flow.id &&
                (then->is_from_topic ? schema_.needs_keys()
                                     : is_ordered_by_time_ && !has_any_word(flow.statement, {"DELETE", "JOIN"}));
            if (is_safe) return {Harm::none, "it applies these events again, and newer changes still win"};
            return {Harm::wrong, "it applies these events after newer ones, so rows may go back to old values"};
        }
        if (const auto view = sql::stored_view(flow.statement); view && view.value().is_refreshed())
            return {input.harm, "its next refresh reads these events"};
        if (still_counts(flow, input.harm == Harm::twice)) return {Harm::twice, note_of_repeat(flow)};
        if (input.harm == Harm::wrong) return follows(input);
        if (has_any_word(flow.statement, {"TUMBLE", "HOP", "CUMULATE", "SESSION"}))
            return {Harm::wrong, "it takes these events as new ones, so closed windows do not get them"};
        if ((flow.type == NameType::stream && has_any_word(flow.statement, {"OVER", "JOIN"})) ||
            (!(is_direct && is_ordered_by_time_) &&
             has_any_word(flow.statement, {"first", "last", "arg_max", "arg_min", "_offset", "_append_time"})))
            return {Harm::wrong, "it takes these events after newer ones, and its values depend on that order"};
        return {Harm::none, "it takes these events as new ones"};
    }

    bool still_counts(const LiveShard::Object& flow, bool has_source_twice) const {
        if (undo_.reached && undo_.reached->contains(flow.id)) return false;
        if (!undo_.is_of_oldest_events() && undo_.past.loses_deleted_events(flow.id)) return has_source_twice;
        // A view that was built after the DELETE has never seen them.
        const auto later =
            std::ranges::upper_bound(undo_.live.deletions, undo_.past.moment(), {}, &LiveShard::Deletion::index);
        const bool is_new = undo_.reached && later != undo_.live.deletions.end() && flow.id.index > later->index &&
                            undo_.live.undo_of(flow.id) == nullptr && !flow.keeps_old_rows;
        return has_source_twice || !is_new;
    }

    std::string note_of_repeat(const LiveShard::Object& flow) const {
        const char* const unless =
            undo_.reached || undo_.is_of_oldest_events() ? "" : ", unless a DELETE with CASCADE had reached it";
        if (flow.type == NameType::stream) return concat("it gets these events a second time", unless);
        return concat("it counts these events a second time", unless, ". To correct that, use ALTER MATERIALIZED VIEW ",
                      sql::quoted_if_needed(flow.name), " REBUILD");
    }

    void add_sinks(const Input& input) {
        for (const sql::ChangeConnector& sink : sinks_) {
            if (!same_text(sink.relation, input.relation->name)) continue;
            const bool calls = !sink.call.stream.empty();
            const Effect effect =
                calls              ? Effect{Harm::twice, "it calls its service a second time for each of them"}
                : input.has_rows() ? follows(input)
                : sink.key.empty()
                    ? Effect{Harm::twice, "it writes these events a second time"}
                    : Effect{Harm::wrong, "it writes these events after newer ones, so rows may go back to old values"};
            list({.name = sink.name, .reader_kind = calls ? "call" : "sink"}, effect);
            if (const LiveShard::Object* answers = calls ? undo_.live.find(sink.call.stream) : nullptr)
                add(*answers, {Harm::twice, "it gets a second answer for each of them"});
        }
    }

    Status add_groups(const Input& input) {
        if (input.relation->type == NameType::view) return {};
        const std::string query = "SELECT group_name, partition, committed FROM sys.group_offsets WHERE stream = " +
                                  sql::quote_string(input.relation->name);
        return undo_.server.select(query, [&](const std::vector<Cell>& row) {
            const auto first = first_offsets_.find(leading_number<PartitionNo>(row.at(1).text));
            const bool has_read =
                input.relation != &source_ ||
                (first != first_offsets_.end() && leading_number<std::int64_t>(row.at(2).text) > first->second);
            list({.name = row.at(0).text, .reader_kind = "consumer group"},
                 input.has_rows() ? follows(input)
                 : has_read       ? Effect{Harm::twice, "it reads these events a second time, after newer ones"}
                            : Effect{Harm::none, "it had not reached these events, and reads them after newer ones"});
            return Status();
        });
    }

    Undoing& undo_;
    const LiveShard::Object& source_;
    const record::Schema& schema_;
    std::map<PartitionNo, std::int64_t> first_offsets_;  // that the missing events had
    bool is_ordered_by_time_ = false;                    // no stored event has the event time of a missing one
    std::vector<sql::ChangeConnector> sinks_;
    std::vector<Input> waiting_;
    std::vector<std::pair<UndoLine, Harm>> readers_;
};

}  // namespace

Status describe_readers(Undoing& undo, const LiveShard::Object& source, const record::Schema& schema) {
    return ReaderWalk(undo, source, schema).run();
}

}  // namespace weir::cli

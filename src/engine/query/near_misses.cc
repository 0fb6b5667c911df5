// A term of a search is a near miss if it matches no sampled event, but a looser reading of it does
// (binder/looser_readings.h). The sample is the stream's newest events, regardless of the query's other conditions.
//
// Each search of the sample is a trial. Dashboards, alerts and `weir search --follow` repeat their searches, so the
// CatalogReader remembers what each trial found, and the next one reads only the events that came later. All keys share
// those results. That is safe because a result depends only on the stream and the search, and because a trial is looked
// up only for a stream that table_named() has found in the scope of the present query.
#include "base/text.h"
#include "base/utf8.h"
#include "binder/looser_readings.h"
#include "binder/tokens.h"
#include "query/catalog_reader.h"
#include "query/sampled_fields.h"
#include "query/view_db.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace weir::query {
namespace {

constexpr std::int64_t searched_sample_events = 100'000, searched_partitions_max = 8;
constexpr std::size_t tried_terms_max = 16, shown_spelling_bytes = 200;

// The trials of a smaller stream are not remembered. A count expires sooner than other results, because the warning
// shows it, and a DELETE can make it wrong.
constexpr std::int64_t remembered_events_min = 5'000, remembered_ms = 600'000, remembered_count_ms = 60'000;
constexpr std::size_t remembered_trials_max = 256;  // each has the text of a search, which is at most 8 KiB

using PartitionOffsets = std::map<std::int64_t, std::int64_t>;

// The events that the trials read. A table or view has no offsets here, and is read whole.
struct SampleExtent {
    std::int64_t events = 0;  // of the stream
    PartitionOffsets starts = {}, ends = {};

    // Returns conditions that each select a part of the sample. They skip the offsets before `searched`.
    std::vector<std::string> ranges(const PartitionOffsets& searched) const {
        std::vector<std::string> conditions;
        for (const auto& [partition, start] : starts) {
            const auto known = searched.find(partition);
            const std::int64_t from = known == searched.end() ? start : std::max(start, known->second);
            if (from < ends.at(partition))
                conditions.push_back(concat("_partition = ", partition, " AND _offset >= ", from));
        }
        return conditions;
    }
};

// The sample of a large stream consists of the newest events of its largest partitions.
Result<SampleExtent> extent_of_sample(store::Reader& reader, ObjectId stream) {
    constexpr const char* ends =
        "SELECT partition, end_offset, end_offset - start_offset FROM main._ends WHERE stream = ?1 AND "
        "end_offset > start_offset ORDER BY 3 DESC, 1";
    const OwnedRows partitions = TRY(select_rows(reader, ends, {id_value(stream)}));
    SampleExtent extent;
    for (const OwnedRow& row : partitions)
        extent.events += row[2].integer;
    const bool is_whole = extent.events <= searched_sample_events;
    const std::int64_t count =
        std::min<std::int64_t>(std::ssize(partitions), is_whole ? INT64_MAX : searched_partitions_max);
    for (const OwnedRow& row : std::span(partitions).first(static_cast<std::size_t>(count))) {
        extent.starts[row[0].integer] = row[1].integer - (is_whole ? row[2].integer : searched_sample_events / count);
        extent.ends[row[0].integer] = row[1].integer;
    }
    return extent;
}

class MatchCount final : public store::RowSink {
  public:
    bool columns(const std::vector<store::ResultColumn>& /*columns*/) override { return true; }
    bool row(const std::vector<store::Value>& values) override {
        total += values[0].integer;
        return true;
    }
    std::int64_t total = 0;
};

class SearchedSample {
  public:
    using RunQuery = std::function<Status(const std::string& text, store::RowSink& sink)>;
    // `identity` names everything that a trial's result depends on, apart from its SQL and the events.
    SearchedSample(const sql::CalledSearch& called, const sql::TableShape& relation, std::string identity,
                   SampleExtent extent, std::int64_t now_ms, const RunQuery& run, PastTrials& past)
        : relation_(relation.name),
          identity_(std::move(identity)),
          extent_(std::move(extent)),
          now_ms_(now_ms),
          run_(run),
          past_(past) {
        if (!called.zone.empty()) arguments_ = " AT TIME ZONE " + sql::quote_string(called.zone);
        if (called.shape.columns.size() < relation.columns.size())
            for (const auto& column : called.shape.columns)
                append_all(arguments_, ", ", sql::quoted_name(column.first));
    }

    // If a trial fails or runs out of time, matches() returns nothing, misses() is false, and count() is 0.
    bool misses(const std::string& search) const { return matches(search, false) == 0; }
    std::int64_t count(const sql::LooserReading& reading) const {
        if (!reading.evidence.empty() && matches(reading.evidence, false).value_or(0) == 0) return 0;
        return matches(reading.search, true).value_or(0);
    }
    std::optional<std::int64_t> matches(const std::string& search, bool counts_all) const {
        const std::string head = concat("SELECT ", counts_all ? "count(*)" : "1", " FROM ", sql::quoted_name(relation_),
                                        " WHERE search(", sql::quote_string(search), arguments_, ") AND ");
        const std::string key = concat(identity_, head);
        PastTrial trial{.began_ms = now_ms_};
        if (const auto known = past_.find(key); known != past_.end() && is_usable(known->second, counts_all))
            trial = known->second;
        std::vector<std::string> ranges = extent_.ranges(trial.ends);
        if (extent_.events <= searched_sample_events &&
            (trial.ends.empty() || std::ssize(ranges) > searched_partitions_max)) {
            trial = {.began_ms = now_ms_};
            ranges = {"TRUE"};
        }
        MatchCount found;
        found.total = trial.found;
        for (const std::string& range : ranges) {
            if (!counts_all && found.total > 0) break;
            if (!run_(concat(head, range, counts_all ? "" : " LIMIT 1"), found)) return std::nullopt;
        }
        if (extent_.events >= remembered_events_min) {
            if (past_.size() >= remembered_trials_max && !past_.contains(key)) past_.clear();
            past_[key] = {trial.began_ms, found.total, extent_.ends};
        }
        return found.total;
    }

  private:
    bool is_usable(const PastTrial& trial, bool counts_all) const {
        const std::int64_t age_ms = now_ms_ - trial.began_ms;
        return extent_.events >= remembered_events_min && age_ms >= 0 &&
               age_ms < (counts_all && trial.found > 0 ? remembered_count_ms : remembered_ms);
    }

    const std::string relation_, identity_;
    std::string arguments_;  // of search(), after its text
    const SampleExtent extent_;
    const std::int64_t now_ms_;
    const RunQuery& run_;
    PastTrials& past_;
};

std::string shown_spelling(std::string_view search) {
    std::string shown(cut_utf8(search, shown_spelling_bytes));
    std::ranges::replace(shown, '\n', ' ');
    return search.size() > shown_spelling_bytes ? shown + "..." : shown;
}

// One warning names all the near misses of a search, so that its `instead` corrects them together.
class NearMisses {
  public:
    using FindUnknown = std::function<std::optional<UnknownField>(const std::string& member)>;
    NearMisses(const sql::CalledSearch& called, const SearchedSample& sample, std::string sampled,
               const FindUnknown& find_unknown)
        : called_(called), sample_(sample), sampled_(std::move(sampled)), find_unknown_(find_unknown) {}

    // Removes from `members` those whose terms match.
    std::optional<Warning> find(std::vector<sql::Member>& members) {
        const std::vector<sql::SearchPart> parts = sql::looser_readings(called_.text, called_.shape);
        if (parts.empty()) return std::nullopt;
        std::string instead;
        std::size_t copied = 0, tried = 0;
        for (const sql::SearchPart& term : std::span(parts).first(parts.size() - 1)) {
            const std::optional<UnknownField> unknown = term.member.empty() ? std::nullopt : find_unknown_(term.member);
            if ((term.readings.empty() && !unknown) || ++tried > tried_terms_max) continue;
            const std::optional<std::int64_t> found = sample_.matches(term.search, false);
            if (found > 0) std::erase(members, sql::Member{called_.shape.name, term.member, true, true});
            // A misspelt field has a better hint in its own warning.
            const bool is_misspelt =
                unknown && !unknown->suggestion.empty() && !unknown->suggestion.ends_with("." + term.member);
            const sql::LooserReading* reading = found == 0 ? name_first_match(term, unknown && !is_misspelt)
                                                : found    ? name_rest_of_day(term)
                                                           : nullptr;
            if (reading == nullptr) continue;
            append_all(instead, called_.text.substr(copied, term.from - copied), reading->replacement);
            copied = term.to;
        }
        instead += called_.text.substr(copied);
        if (!parts.back().readings.empty() && sample_.misses(instead)) {
            const std::size_t of_terms = named_.size();
            if (const sql::LooserReading* reading = name_first_match(parts.back(), false)) {
                named_.erase(named_.begin(), named_.begin() + static_cast<std::ptrdiff_t>(of_terms));
                instead = reading->replacement;
            }
        }
        if (named_.empty()) return std::nullopt;
        Warning warning(WarningCode::near_miss, std::string(cut_utf8(join_with(named_, "; "), 512)));
        warning.instead = std::move(instead);
        return warning;
    }

  private:
    const sql::LooserReading* name_first_match(const sql::SearchPart& part, bool has_unknown_field) {
        for (const sql::LooserReading& reading : part.readings) {
            const std::int64_t count = reading.needs_unknown_field && !has_unknown_field ? 0 : sample_.count(reading);
            if (count == 0) continue;
            named_.push_back(concat(shown_spelling(part.search), " matches no ", sampled_, ", but ",
                                    shown_spelling(reading.search), " matches ", people_count(count)));
            return &reading;
        }
        return nullptr;
    }

    // A range that ends with a date leaves out the rest of that day. It still matches events of the earlier days, so
    // it needs a check of its own.
    const sql::LooserReading* name_rest_of_day(const sql::SearchPart& term) {
        if (term.rest_of_day.empty() || sample_.matches(term.rest_of_day, false).value_or(0) == 0) return nullptr;
        named_.push_back(concat(shown_spelling(term.search), " ends at the midnight with which that day begins; ",
                                shown_spelling(term.readings[0].search), " includes the whole day"));
        return &term.readings[0];
    }

    const sql::CalledSearch& called_;
    const SearchedSample& sample_;
    const std::string sampled_;
    const FindUnknown& find_unknown_;
    std::vector<std::string> named_;
};

}  // namespace

Warnings CatalogReader::near_misses(sql::RewrittenQuery& query, std::string_view zone, std::int64_t deadline_us) {
    const SearchedSample::RunQuery run = [&](const std::string& text, store::RowSink& sink) -> Status {
        const auto shapes = [this](std::string_view name) { return find(name); };
        const sql::RewrittenQuery trial = TRY(sql::rewrite_query(text, shapes, {}, zone));
        const std::optional<sql::Pushdown> pushed = TRY(push_down(trial, {}));
        const store::ReadLimits limits{.deadline_us = deadline_us, .prepare = take_preparation()};
        TRY(reader_.run(pushed ? pushed->sql : trial.sql, {}, limits, sink));
        return {};
    };
    Warnings warnings;
    for (const sql::CalledSearch& called :
         std::span(query.searches).first(std::min(query.searches.size(), sql::warnings_max))) {
        const std::string& name = called.shape.name;
        const Table* table = std::ranges::count(query.tables, name) > 0 ? table_named(name) : nullptr;
        if (table == nullptr) continue;
        const bool is_stream = table->kind == Kind::stream;
        // A table or view has no newest rows to sample, so it is checked only if it is small.
        if (!is_stream && stored_rows(name).value_or(INT64_MAX) > searched_sample_events) continue;
        const Result<SampleExtent> extent = is_stream ? extent_of_sample(reader_, table->stream->id) : SampleExtent();
        if (!extent) continue;
        const NearMisses::FindUnknown find_unknown = [&](const std::string& member) -> std::optional<UnknownField> {
            if (!is_stream) return std::nullopt;
            const Result<std::vector<SampledField>> fields = sampled_fields(reader_, table->stream->id);
            return fields ? unknown_field(*table->stream, fields.value(), member) : std::nullopt;
        };
        const std::string identity = concat(table->object.id.text(), " ", table->object.version, " ", zone, " ");
        const SearchedSample sample(called, table->shape, identity, extent.value(), now_ms_, run, past_trials_);
        NearMisses misses(called, sample, concat(is_stream ? "sampled event of " : "row of ", name), find_unknown);
        if (std::optional<Warning> warning = misses.find(query.members)) add_once(warnings, std::move(*warning));
    }
    return warnings;
}

}  // namespace weir::query

// The dead letters of a sink, as its run knows them. There is at most one for each event, or for each key.
//
// A letter is in the log before the position passes its row, and leaves only after the target has the row. So a crash
// can leave a row in both places for a moment, but never in neither. With KEY, it also leaves when the next row to be
// written replaces it. Owner: the process's main thread.
#pragma once

#include "adapters/values.h"
#include "connect/detail/dead_letter.h"
#include "connect/worker/sinks/readers.h"
#include "record/json_string.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::connect {

inline constexpr std::int64_t refused_in_a_row_max = 100;  // then the target is more likely at fault than the rows

class DeadLetters {
  public:
    DeadLetters(Job& job, const adapters::Sink& sink) : job_(job), sink_(sink) {}  // both outlive it
    Status load() {
        // Each letter takes an entry of the log, so the numbers of earlier runs are below this run's.
        next_number_ = static_cast<std::int64_t>(job_.run);
        for (const message::Letter& stored : TRY(job_.ask(message::ListLetters{})))
            add(stored.number, TRY(decode_dead_letter(stored.text)));
        return {};
    }

    bool has(const adapters::Row& row) const { return numbers_.contains(identity_of(row)); }
    // Takes the place of the row's earlier letter. `passed`: the position after the row.
    // Errors: too_large (there is no room), those of the channel.
    Status keep(const adapters::Row& row, const std::string& error, std::int64_t passed) {
        DeadLetter letter = letter_of(row);
        letter.time_ms = job_.clock.wall_ms();
        letter.error = job_.shown(error);
        letter.epoch = sink_.epoch;
        letter.passed = passed;
        const std::string refusal =
            TRY(job_.ask(message::KeepLetter{{next_number_, encode_dead_letter(letter)}, !has(row)}));
        if (!refusal.empty()) return Error{Errc::too_large, refusal};
        add(next_number_, std::move(letter));
        return {};
    }

    // Their letters are no longer needed. They stay in the log until drop_settled().
    void settle(std::span<const adapters::Row> rows) {
        for (std::size_t at = 0; at < rows.size() && !numbers_.empty(); at++)
            if (const auto found = numbers_.find(identity_of(rows[at])); found != numbers_.end()) settle(found->second);
    }

    void settle(const DeadLetter& row) {
        if (numbers_.empty()) return;
        if (const auto found = numbers_.find(identity_of(row)); found != numbers_.end()) settle(found->second);
    }

    void settle(std::int64_t number) {
        numbers_.erase(identity_of(letters_.at(number)));
        letters_.erase(number);
        settled_.push_back(number);
    }

    bool has_settled() const { return !settled_.empty(); }
    std::vector<std::int64_t> take_settled() { return std::exchange(settled_, {}); }  // the caller drops them
    Status drop_settled() {
        if (has_settled()) TRY(job_.ask(message::ForgetLetters{take_settled()}));
        return {};
    }

    const std::map<std::int64_t, DeadLetter>& by_number() const { return letters_; }
    std::int64_t next_number() const { return next_number_; }
    // Adds the letter's row, in the columns that the relation has now. Call Rows::point_rows_at_cells() afterwards.
    adapters::Row& add_row(const DeadLetter& letter, Rows& out) const {
        for (const adapters::Column& column : sink_.relation.columns) {
            store::Value& cell = out.cells.emplace_back();
            if (const auto at = letter.values.find(column.name); at != letter.values.end())
                cell = {at->second.type, at->second.integer, at->second.real, out.keep(at->second.text)};
        }
        adapters::Row& row = out.rows.emplace_back();
        row.json = out.keep(letter.json);
        if (letter.key) row.key = out.keep(*letter.key);
        row.time_ms = letter.event_time_ms;
        row.is_deleted = letter.is_deleted;
        row.partition = letter.partition;
        row.offset = letter.offset;
        if (letter.value) row.value = out.keep(*letter.value);
        row.headers = out.keep(letter.headers);
        row.origin = out.keep(letter.origin);
        out.bytes += row.json.size() + row.key.value_or("").size() + row.headers.size();
        return row;
    }

    // Returns a copy of the row that owns its values.
    DeadLetter letter_of(const adapters::Row& row) const {
        DeadLetter letter;
        letter.origin = row.origin.empty() ? sink_.origin : row.origin;
        letter.partition = row.partition;
        letter.offset = row.offset;
        letter.event_time_ms = row.time_ms;
        letter.is_deleted = row.is_deleted;
        letter.key = row.key;
        letter.value = row.value;
        letter.json = row.json;
        letter.headers = row.headers;
        if (row.values == nullptr) return letter;
        std::string json;
        for (std::size_t c = 0; c < sink_.relation.columns.size(); c++) {
            const adapters::Column& column = sink_.relation.columns[c];
            const store::Value& value = row.values[c];
            letter.values[column.name] = {value.type, value.integer, value.real, std::string(value.text)};
            record::append_json_string(column.name, json += c == 0 ? '{' : ',');
            adapters::append_json(json += ':', column.type, value);
        }
        if (letter.json.empty() && !row.is_deleted) letter.json = json + '}';
        return letter;
    }

  private:
    std::string identity_of(const adapters::Row& row) const {
        // With KEY, a later event must end the letter, or a resend would write old over new. Events without a key stay
        // apart.
        const std::string_view key = row.key.value_or("");
        const bool lacks_key = key.find("\":null,") != std::string_view::npos || key.ends_with("\":null}");
        if (job_.definition.is_keyed || (!job_.definition.said.key.empty() && !lacks_key)) return std::string(key);
        return concat(row.offset, ' ', row.partition, ' ',
                      row.origin.empty() || row.origin == sink_.origin ? "" : std::string(row.origin));
    }

    std::string identity_of(const DeadLetter& letter) const {
        adapters::Row row;
        row.key = letter.key;
        row.partition = letter.partition;
        row.offset = letter.offset;
        row.origin = letter.origin;
        return identity_of(row);
    }

    void add(std::int64_t number, DeadLetter letter) {
        const std::string identity = identity_of(letter);
        if (const auto earlier = numbers_.find(identity); earlier != numbers_.end()) settle(earlier->second);
        numbers_[identity] = number;
        letters_[number] = std::move(letter);
        next_number_ = std::max(next_number_, number + 1);
    }

    Job& job_;
    const adapters::Sink& sink_;
    std::map<std::int64_t, DeadLetter> letters_;
    std::map<std::string, std::int64_t> numbers_;  // by identity
    std::vector<std::int64_t> settled_;            // their numbers
    std::int64_t next_number_ = 0;
};

}  // namespace weir::connect

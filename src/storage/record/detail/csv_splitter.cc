#include "record/detail/csv_splitter.h"

#include <algorithm>
#include <utility>

namespace weir::record {
namespace {

bool is_space(char c) {
    return c == ' ' || c == '\t';
}

}  // namespace

CsvSplitter::Field CsvSplitter::field(std::size_t i) const {
    const std::size_t begin = i == 0 ? 0 : ends_[i - 1].at;
    return {std::string_view(text_).substr(begin, ends_[i].at - begin), ends_[i].is_quoted};
}

Error CsvSplitter::backslash() const {
    return Error{Errc::corrupt, "line " + std::to_string(backslash_line_) +
                                    ": a quote after a backslash; within quotes, CSV writes a quote twice (\"\")"};
}

void CsvSplitter::begin_row() {
    is_new_ = has_quotes_ = has_stray_text_ = false;
    at_ = At::begin;
    row_line_ = line_;
    backslash_line_ = 0;
    row_bytes_ = field_start_ = 0;
    text_.clear();
    ends_.clear();
}

void CsvSplitter::end_field() {
    const bool is_quoted = at_ == At::quote_in_quoted || at_ == At::behind_quotes;
    if (!is_quoted) {
        while (text_.size() > field_start_ && is_space(text_.back()))
            text_.pop_back();
    }
    has_quotes_ = has_quotes_ || is_quoted;
    if (ends_.size() > fields_max)
        text_.resize(field_start_);
    else
        ends_.push_back({text_.size(), is_quoted});
    field_start_ = text_.size();
    at_ = At::begin;
}

// What stands up to the field's end, without quotes.
Status CsvSplitter::take_plain(std::string_view& text) {
    std::size_t end = 0;
    while (end < text.size() && text[end] != dialect_.separator && text[end] != '\n' && text[end] != '\r')
        ++end;
    const std::string_view part = text.substr(0, end);
    if (backslash_line_ > 0 && part.find("\\\"") != std::string_view::npos) return backslash();
    text_ += part;
    row_bytes_ += end;
    text.remove_prefix(end);
    return {};
}

Status CsvSplitter::take_quoted(std::string_view& text) {
    const std::size_t end = std::min(text.find('"'), text.size());
    const std::string_view part = text.substr(0, end);
    line_ += std::count(part.begin(), part.end(), dialect_.has_cr_ends ? '\r' : '\n');
    text_ += part;
    row_bytes_ += end;
    if (row_bytes_ > row_bytes_max)
        return Error{Errc::corrupt, "line " + std::to_string(row_line_) +
                                        ": the row is longer than a request may be; is a quote not closed?"};
    text.remove_prefix(end);
    if (text.empty()) return {};
    text.remove_prefix(1);
    at_ = At::quote_in_quoted;
    return {};
}

Result<bool> CsvSplitter::next(std::string_view& text) {
    while (!text.empty()) {
        if (std::exchange(is_behind_cr_, false) && text[0] == '\n') {
            text.remove_prefix(1);
            continue;
        }
        if (is_new_) begin_row();
        if (at_ == At::quoted) {
            TRY(take_quoted(text));
            continue;
        }
        const char c = text[0];
        if (at_ == At::quote_in_quoted) {
            // Databases write \" for a quote within a field, but a field may also end in a backslash, and JSON in a
            // field has \"" for it: what follows tells.
            const bool is_behind_backslash = text_.size() > field_start_ && text_.back() == '\\';
            if (is_behind_backslash && backslash_line_ == 0) backslash_line_ = line_;
            at_ = c == '"' ? At::quoted : At::behind_quotes;
            if (c == '"') {
                text_ += '"';
                text.remove_prefix(1);
                continue;
            }
        }
        if (ends_row(c)) {
            text.remove_prefix(1);
            has_return_ = false;
            is_behind_cr_ = c == '\r';
            ++line_;
            end_field();
            is_new_ = true;
            return true;
        }
        // A CR counts once something other than an LF follows it.
        if (std::exchange(has_return_, c == '\r')) {
            text_ += '\r';
            if (at_ == At::begin) at_ = At::plain;
        }
        if (c == '\r') {
            text.remove_prefix(1);
            continue;
        }
        ++row_bytes_;
        if (c == dialect_.separator) {
            end_field();
            text.remove_prefix(1);
        } else if (is_space(c) && at_ != At::plain) {
            text.remove_prefix(1);  // in front of a field, or behind its quotes
        } else if (c == '"' && at_ == At::begin) {
            at_ = At::quoted;
            text.remove_prefix(1);
        } else {
            if (at_ == At::behind_quotes) {
                if (backslash_line_ > 0) return backslash();
                has_stray_text_ = true;
            }
            at_ = At::plain;
            TRY(take_plain(text));
        }
        if (row_bytes_ > row_bytes_max)
            return Error{Errc::corrupt,
                         "line " + std::to_string(row_line_) + ": the row is longer than a request may be"};
    }
    return false;
}

Result<bool> CsvSplitter::finish() {
    if (is_new_) return false;
    if (at_ == At::quoted) {
        if (backslash_line_ > 0) return backslash();
        return Error{Errc::corrupt, "line " + std::to_string(row_line_) + ": a quote that is never closed"};
    }
    end_field();
    is_new_ = true;
    return true;
}

}  // namespace weir::record

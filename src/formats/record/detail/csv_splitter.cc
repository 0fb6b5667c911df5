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
    return make_error(Errc::corrupt, "line ", backslash_line_,
                      ": a quote after a backslash; within quotes, CSV writes a quote twice (\"\")");
}

void CsvSplitter::begin_row() {
    is_new_ = has_quotes_ = has_stray_text_ = has_quoted_word_ = is_after_word_ = false;
    gap_.clear();
    at_ = At::begin;
    row_line_ = line_;
    backslash_line_ = uncut_line_ = 0;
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
    // In "a "b" c", the outer quotes may or may not be text.
    if (std::exchange(is_after_word_, false) && text_.ends_with('"')) has_stray_text_ = true;
    gap_.clear();
    has_quotes_ = has_quotes_ || is_quoted;
    if (ends_.size() > fields_max)
        text_.resize(field_start_);
    else
        ends_.push_back({text_.size(), is_quoted});
    field_start_ = text_.size();
    at_ = At::begin;
}

// Text follows a closing quote. The quotes are a part of the value if the field ends in the same place without them.
void CsvSplitter::keep_quoted_word() {
    const std::string marks{dialect_.separator, '"', '\r', '\n'};
    if (text_.size() == field_start_ || text_.find_first_of(marks, field_start_) != std::string::npos) {
        has_stray_text_ = true;
        return;
    }
    text_.insert(field_start_, 1, '"');
    text_ += '"';
    text_ += gap_;
    has_quoted_word_ = is_after_word_ = true;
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
    line_ += std::count(part.begin(), part.end(), line_end());
    text_ += part;
    row_bytes_ += end;
    text.remove_prefix(end);
    if (row_bytes_ > row_bytes_max)
        return make_error(Errc::corrupt, "line ", row_line_,
                          ": the row is longer than a request may be; is a quote not closed?");
    if (text.empty()) return {};
    text.remove_prefix(1);
    at_ = At::quote_in_quoted;
    return {};
}

Result<bool> CsvSplitter::next(std::string_view& text) {
    while (again_at_ < again_.size() || !text.empty()) {
        const bool is_again = again_at_ < again_.size();
        const std::string_view all = is_again ? std::string_view(again_).substr(again_at_) : text;
        if (is_new_) raw_.clear();
        std::string_view rest = all;
        Result<bool> has_row = scan(rest);
        const std::size_t used = all.size() - rest.size();
        raw_ += all.substr(0, used);
        (is_again ? again_at_ : taken_bytes_) += used;
        if (!is_again) text = rest;
        const bool is_unpaired = has_row ? has_row.value() && has_stray_text_ : backslash_line_ == 0;
        if (is_unpaired && TRY(cut())) return true;
        if (!has_row || has_row.value()) return has_row;
    }
    return false;
}

Result<bool> CsvSplitter::cut() {
    const std::size_t end = raw_.find(line_end());
    if (end == std::string::npos || (is_new_ && end + 1 == raw_.size())) return false;
    // Each line could open a quote that reaches to the end of the text.
    constexpr std::size_t readings_max = 8;
    const std::size_t rest = raw_.size() - end - 1;
    again_bytes_ += rest;
    if (again_bytes_ > readings_max * taken_bytes_)
        return make_error(Errc::corrupt, "line ", row_line_, ": too many quotes that are never closed");
    if (again_at_ < again_.size()) {
        again_at_ -= rest;
    } else {
        again_ = raw_.substr(end + 1);
        again_at_ = 0;
    }
    const std::int64_t last_line = line_ - (has_line_end() ? 1 : 0);
    raw_.resize(end + 1);
    std::string_view first = std::string_view(raw_).substr(0, end);
    if (first.ends_with('\r')) first.remove_suffix(1);
    line_ = row_line_;
    has_return_ = false;
    is_behind_cr_ = dialect_.has_cr_ends;
    begin_row();
    TRY(scan(first));
    text_.insert(field_start_, 1, '"');
    end_field();
    ++line_;
    uncut_line_ = last_line;
    is_new_ = has_stray_text_ = true;
    is_behind_cr_ = dialect_.has_cr_ends;
    return true;
}

Result<bool> CsvSplitter::scan(std::string_view& text) {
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
            if (at_ == At::behind_quotes) gap_ += c;
            text.remove_prefix(1);  // in front of a field, or behind its quotes
        } else if (c == '"' && at_ == At::begin) {
            at_ = At::quoted;
            text.remove_prefix(1);
        } else {
            if (at_ == At::behind_quotes) {
                if (backslash_line_ > 0) return backslash();
                keep_quoted_word();
            }
            at_ = At::plain;
            TRY(take_plain(text));
        }
        if (row_bytes_ > row_bytes_max)
            return make_error(Errc::corrupt, "line ", row_line_, ": the row is longer than a request may be");
    }
    return false;
}

Result<bool> CsvSplitter::finish() {
    std::string_view nothing;
    if (TRY(next(nothing))) return true;
    if (is_new_) return false;
    if (at_ == At::quoted) {
        if (backslash_line_ > 0) return backslash();
        if (TRY(cut())) return true;
        return make_error(Errc::corrupt, "line ", row_line_, ": a quote that is never closed");
    }
    end_field();
    is_new_ = true;
    if (has_stray_text_) TRY(cut());
    return true;
}

}  // namespace weir::record

#include "record/now_default.h"

#include "base/json_cursor.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/time.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::record {
namespace {

class NowWriter {
  public:
    NowWriter(const Schema& schema, std::string_view body, std::int64_t now_ms) : body_(body) {
        append_json_string(format_rfc3339(now_ms), time_);
        for (const Column& column : schema.columns)
            if (has_now_default(column) && column.path.size() == 1) columns_.push_back(&column);
    }

    // `event` is a part of the body, after those that came before.
    void add(std::string_view event) {
        JsonCursor in(event);
        if (!in.take('{') || !is_json(event)) return;
        const auto begin = static_cast<std::size_t>(event.data() - body_.data());
        bool has_members = in.peek() != '}';
        missing_ = columns_;
        for (bool has_more = has_members; has_more; has_more = in.take(',')) {
            const Column* column = take_missing(in.name().value_or(""));
            const std::string_view value = in.skip();
            // The decoder takes an empty string for a missing time.
            if (column != nullptr && (value == R"("")" || (value == "null" && !column->default_keeps_null)))
                replace(begin + in.position() - value.size(), begin + in.position(), time_);
        }
        const std::size_t end = begin + in.position();
        while (!missing_.empty()) {
            const std::string& name = missing_.front()->path[0].name;
            std::string member = std::exchange(has_members, true) ? "," : "";
            append_json_string(name, member);
            replace(end, end, concat(member, ":", time_));
            take_missing(name);
        }
    }

    std::size_t size() const { return out_.size(); }
    std::string finish() { return std::move(out_.append(body_.substr(copied_))); }

  private:
    // Several columns can read one member. Returns the first. Null: there is none.
    const Column* take_missing(std::string_view name) {
        const auto reads_it = [name](const Column* column) {
            const auto is_it = [name](const ColumnPath& path) {
                return path.steps.size() == 1 && path.steps[0].name == name;
            };
            return column->path[0].name == name || std::ranges::any_of(column->further_paths, is_it);
        };
        const auto found = std::ranges::find_if(missing_, reads_it);
        const Column* first = found == missing_.end() ? nullptr : *found;
        std::erase_if(missing_, reads_it);
        return first;
    }

    void replace(std::size_t from, std::size_t to, std::string_view text) {
        out_.append(body_.substr(copied_, from - copied_)).append(text);
        copied_ = to;
    }

    const std::string_view body_;
    std::string time_, out_;
    std::vector<const Column*> columns_, missing_;
    std::size_t copied_ = 0;  // bytes of `body_` that `out_` has
};

}  // namespace

bool has_now_defaults(const Schema& schema) {
    return std::ranges::any_of(schema.columns, has_now_default);
}

Result<std::string> with_now_defaults(const Schema& schema, BodyShape shape, std::string_view body, std::int64_t now_ms,
                                      std::size_t bytes_max) {
    NowWriter writer(schema, body, now_ms);
    if (body.starts_with("\xEF\xBB\xBF")) body.remove_prefix(3);
    if (shape == BodyShape::ndjson) {
        while (!body.empty() && writer.size() <= bytes_max) {
            const std::string_view line = body.substr(0, body.find('\n'));
            writer.add(line);
            body.remove_prefix(std::min(body.size(), line.size() + 1));
        }
    } else if (JsonCursor in(body); in.take('[')) {
        do {
            writer.add(in.skip());
        } while (in.take(',') && writer.size() <= bytes_max);
    } else {
        writer.add(body);
    }
    std::string whole = writer.finish();
    if (whole.size() <= bytes_max) return whole;
    return Error{Errc::too_large,
                 "with the times of DEFAULT now(), the events are too large; nothing was stored: send fewer at once"};
}

}  // namespace weir::record

// The messages, from prompb/remote.proto and types.proto:
//
//   WriteRequest  1: series...  3: metadata...
//   TimeSeries    1: labels...  2: samples...  3: exemplars...  4: histograms...
//   Sample        1: value  2: milliseconds
//   Histogram     1 or 2: count  3: sum  4: schema  5: zero threshold  6 or 7: zero count  8 to 10: negative buckets
//                 11 to 13: positive buckets  14: reset hint  15: milliseconds
#include "dialect/prometheus.h"

#include "base/json_text.h"
#include "base/protobuf.h"
#include "base/varint.h"
#include "dialect/detail/labels.h"
#include "dialect/detail/line_writer.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace weir::dialect {
namespace prometheus {
namespace {

using protobuf::Field;
using protobuf::Reader;
using protobuf::Type;

constexpr std::uint64_t stale_marker = 0x7ff0000000000002;  // a NaN that says that the series has ended
constexpr std::string_view no_recorded_value = R"(,"flags":1)";
constexpr std::int64_t buckets_max = 65'536;  // on one side of zero, with the empty ones between them

Error invalid(const auto&... why) {
    return make_error(Errc::invalid_argument, why...);
}

// The last value of each of the fields 1 to `count`.
template <std::size_t count>
Result<std::array<Field, count + 1>> fields_of(std::string_view message) {
    std::array<Field, count + 1> fields;
    Reader in(message);
    for (Field field; in.next(field);)
        if (field.number <= count) fields[field.number] = field;
    if (!in.ok()) return invalid("it is not valid Protobuf");
    return fields;
}

bool is_absent_or(Type type, const Field& field) {
    return field.number == 0 || field.type == type;
}

Status begin_point(const Field& time, LineWriter& out) {
    std::int64_t epoch_ns = 0;
    if (!is_absent_or(Type::varint, time) ||
        __builtin_mul_overflow(static_cast<std::int64_t>(time.value), 1'000'000, &epoch_ns))
        return invalid("its timestamp must be in milliseconds since 1970");
    out.raw(R"({"timestamp":)");
    out.time(epoch_ns);
    return {};
}

Status write_sample(std::string_view sample, bool is_counter, LineWriter& out) {
    const std::array fields = TRY(fields_of<2>(sample));
    const Field& value = fields[1];
    if (!is_absent_or(Type::fixed64, value)) return invalid("its value must be a double");
    TRY(begin_point(fields[2], out));
    if (value.value == stale_marker) {
        out.raw(no_recorded_value);
    } else {
        // Every idle summary reports NaN. As text in `value`, it would spoil each avg() and max().
        out.name(std::isfinite(value.as_double()) ? "value" : "non_finite");
        out.real(value.as_double());
    }
    out.raw(is_counter ? R"(,"type":"sum","temporality":"cumulative","monotonic":true)" : R"(,"type":"gauge")");
    return {};
}

// Integer counts are deltas in field `deltas_number`. Float counts are absolute, in the next field. Both may be packed.
Result<std::vector<double>> bucket_counts_of(std::string_view histogram, std::uint32_t deltas_number) {
    std::vector<double> counts;
    Reader in(histogram);
    for (Field field; in.next(field);) {
        const bool is_delta = field.number == deltas_number;
        if (!is_delta && field.number != deltas_number + 1) continue;
        const auto add = [&](std::uint64_t bits) {
            const double before = counts.empty() ? 0 : counts.back();
            counts.push_back(is_delta ? before + static_cast<double>(from_zigzag(bits)) : std::bit_cast<double>(bits));
        };
        if (field.type != Type::bytes) add(field.value);
        Reader packed(field.bytes);
        while (!packed.at_end() && std::ssize(counts) <= buckets_max)
            add(is_delta ? packed.varint() : packed.fixed64());
        if (!packed.ok() || std::ssize(counts) > buckets_max) return invalid("its buckets are broken or too many");
    }
    return counts;
}

// Prometheus sends spans of buckets, {1: gap before it, 2: length}. OpenTelemetry has one array, and numbers each
// bucket one lower.
Status write_buckets(std::string_view side, std::string_view histogram, std::uint32_t spans_number, LineWriter& out) {
    const std::vector<double> counts = TRY(bucket_counts_of(histogram, spans_number + 1));
    if (counts.empty()) return {};
    std::vector<double> dense;
    std::int64_t first_index = 0;
    std::size_t used = 0;
    Reader in(histogram);
    for (Field field; in.next(field);) {
        if (field.number != spans_number) continue;
        const std::array span = TRY(fields_of<2>(field.bytes));
        std::int64_t gap = from_zigzag(span[1].value & UINT32_MAX);
        if (dense.empty()) first_index += std::exchange(gap, 0);
        if (gap < 0 || span[2].value > counts.size() - used) return invalid("its spans do not match its buckets");
        if (std::ssize(dense) + gap + static_cast<std::int64_t>(span[2].value) > buckets_max)
            return invalid("it spans more than ", buckets_max, " buckets; lower its resolution");
        dense.resize(dense.size() + static_cast<std::size_t>(gap));
        for (std::uint64_t i = 0; i < span[2].value; ++i)
            dense.push_back(counts[used++]);
    }
    if (used < counts.size()) return invalid("its spans do not match its buckets");
    out.name(side);
    out.raw(R"({"offset":)");
    out.integer(first_index - 1);
    out.raw(R"(,"bucket_counts":[)");
    for (const double count : dense) {
        out.comma();
        count == 0 ? out.put('0') : out.real(count);
    }
    out.raw("]}");
    return {};
}

Status write_histogram(std::string_view histogram, LineWriter& out) {
    constexpr std::uint64_t gauge_hint = 3;
    const std::array fields = TRY(fields_of<15>(histogram));
    const std::int64_t scale = from_zigzag(fields[4].value);
    const auto write_number = [&out](std::string_view name, const Field& field) {
        out.name(name);
        field.type == Type::fixed64 ? out.real(field.as_double()) : out.count(field.value);
    };
    TRY(begin_point(fields[15], out));
    if (fields[3].value == stale_marker) {
        out.raw(no_recorded_value);
    } else {
        if (scale < -4 || scale > 8) return invalid("its buckets are not exponential; send a classic histogram");
        write_number("count", fields[fields[2].number != 0 ? 2 : 1]);
        write_number("sum", fields[3]);
        out.name("scale");
        out.integer(scale);
        write_number("zero_count", fields[fields[7].number != 0 ? 7 : 6]);
        write_number("zero_threshold", fields[5]);
        TRY(write_buckets("positive", histogram, 11, out));
        TRY(write_buckets("negative", histogram, 8, out));
    }
    out.raw(R"(,"type":"exponentialHistogram")");
    if (fields[14].value != gauge_hint) out.raw(R"(,"temporality":"cumulative")");
    return {};
}

class SeriesReader {
  public:
    explicit SeriesReader(LineWriter& out) : out_(out) {}

    void read(std::string_view series) {
        if (const Status labelled = read_labels(series); !labelled)
            return out_.refuse(series, "invalid series: " + labelled.error().detail);
        const bool is_counter = name_.ends_with("_total") || name_.ends_with("_count") || name_.ends_with("_sum") ||
                                name_.ends_with("_bucket");
        Reader in(series);
        for (Field field; !out_.is_full() && in.next(field);) {
            if (field.number != 2 && field.number != 4) continue;
            const Status written =
                field.number == 2 ? write_sample(field.bytes, is_counter, out_) : write_histogram(field.bytes, out_);
            written ? end_point() : refuse_point(field.bytes, written.error());
        }
    }

  private:
    Status read_labels(std::string_view series) {
        labels_.clear();
        name_ = job_ = {};
        Reader in(series);
        for (Field field; in.next(field);) {
            if (field.number <= 4 && field.type != Type::bytes) return invalid("it is not a TimeSeries");
            if (field.number != 1) continue;
            const std::optional<Label> label = label_of(field);
            if (!label) return invalid("a label is broken or has no name");
            if (label->value.empty()) continue;  // the same as no label
            if (labels_.size() == labels_max) return invalid("it has more than ", labels_max, " labels");
            if (label->name == "__name__") name_ = label->value;
            if (label->name == "job") job_ = label->value;
            labels_.push_back(*label);
        }
        if (!in.ok()) return invalid("it is not valid Protobuf");
        if (name_.empty()) return invalid("it needs the label __name__");
        std::ranges::sort(labels_, {}, &Label::name);
        if (std::ranges::adjacent_find(labels_, {}, &Label::name) != labels_.end())
            return invalid("two of its labels have the same name");
        return {};
    }

    void end_point() {
        out_.name("event_type");
        out_.text(name_);
        out_.raw(R"(,"scope":"prometheus")");
        if (!job_.empty()) {
            out_.name("key");
            out_.text(job_);
        }
        out_.raw(R"(,"attributes":{)");
        for (const Label& label : labels_)
            if (label.name != "__name__") out_.member(label.name, label.value);
        out_.put('}');
        out_.id_of(out_.line());
        out_.put('}');
        out_.end_line();
    }

    void refuse_point(std::string_view point, const Error& why) {
        std::string message = "invalid sample of ";
        append_utf8(message, name_.substr(0, 100));
        out_.refuse(point, concat(message, ": ", why.detail));
    }

    LineWriter& out_;
    std::vector<Label> labels_;
    std::string_view name_, job_;
};

}  // namespace
}  // namespace prometheus

Result<record::Translated> read_prometheus(std::string_view request, std::size_t bytes_max) {
    constexpr std::uint32_t series_of_version_2 = 5;
    constexpr std::string_view no_request = "the body is not a WriteRequest of remote write 1.0";
    LineWriter out(bytes_max, 3 * request.size() + 256);
    prometheus::SeriesReader series(out);
    protobuf::Reader in(request);
    for (protobuf::Field field; !out.is_full() && in.next(field);) {
        if (field.tag() == tag(1, protobuf::Type::bytes))
            series.read(field.bytes);
        else if (field.number == 1 || field.number == series_of_version_2)
            return std::move(out).refuse_all(request, no_request);
    }
    return in.ok() ? std::move(out).finish() : std::move(out).refuse_all(request, no_request);
}

}  // namespace weir::dialect

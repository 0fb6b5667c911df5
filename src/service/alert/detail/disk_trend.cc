#include "alert/detail/disk_trend.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/text.h"
#include "base/wire.h"
#include "binder/tokens.h"
#include "definitions/disk_shortfall.h"

#include <algorithm>
#include <cstdlib>
#include <limits>
#include <span>
#include <utility>

namespace weir::alert {
namespace {

using DiskSamples = std::deque<DiskSample>;

constexpr std::int64_t disk_hour_ms = 3'600'000, disk_day_ms = 24 * disk_hour_ms;
// The short span notices a new sender soon. Each half of the long one has a weekend and a weekly import.
constexpr std::int64_t disk_short_span_ms = 2 * disk_day_ms, disk_long_span_ms = 14 * disk_day_ms;
constexpr double forecast_days_max = 3650;
constexpr double advice_lasts_days = 90;  // against the growth that it does not limit
// On a nearly full disk, the write-ahead log takes 4 MiB at a time. No rate shows such a step coming.
constexpr double log_steps_bytes = 8 << 20;
constexpr std::size_t growing_named_max = 5, advised_streams_max = 3;
constexpr std::uint8_t disk_trend_version = 1;
constexpr double no_size_limit = std::numeric_limits<double>::infinity();

double in_days(std::int64_t ms) {
    return static_cast<double>(ms) / static_cast<double>(disk_day_ms);
}

// The samples at the start, in the middle and at the end of a span.
struct DiskSpan {
    const DiskSample *first, *middle, *last;
};

// The span is shorter if the samples are. Nothing: they cover less than a day.
std::optional<DiskSpan> last_span(const DiskSamples& samples, std::int64_t span_ms) {
    if (samples.size() < 3) return std::nullopt;
    const auto last = std::prev(samples.end());
    auto first = std::prev(last, 2);
    while (first != samples.begin() && last->at_ms - first->at_ms < span_ms)
        --first;
    if (last->at_ms - first->at_ms < disk_day_ms) return std::nullopt;
    const std::int64_t middle_ms = first->at_ms + (last->at_ms - first->at_ms) / 2;
    const auto distance = [middle_ms](const DiskSample& one) { return std::abs(one.at_ms - middle_ms); };
    return DiskSpan{&*first, &*std::ranges::min_element(std::next(first), last, {}, distance), &*last};
}

// One large file is no trend, so a span's rate counts only as far as its slower half supports it.
template <class Size>
double growth_per_day(std::span<const DiskSpan> spans, Size size) {
    const auto rate = [&size](const DiskSample* from, const DiskSample* to) {
        return (size(*to) - size(*from)) / in_days(to->at_ms - from->at_ms);
    };
    double fastest = 0;
    for (const DiskSpan& span : spans) {
        const double slower = std::min(rate(span.first, span.middle), rate(span.middle, span.last));
        fastest = std::max(fastest, std::min(rate(span.first, span.last), 1.5 * slower));
    }
    return fastest;
}

// An object that a sample lacks was new, or smaller than all those that the sample has.
DiskSample::Object object_in(const DiskSample& sample, std::int64_t id) {
    const auto at = std::ranges::find(sample.objects, id, &DiskSample::Object::id);
    if (at != sample.objects.end()) return *at;
    return {id, sample.objects.size() < disk_sample_objects_max ? 0 : sample.objects.back().bytes};
}

// How an object's size will develop.
struct SizeOutlook {
    DiskForecast::Growth growth;
    double bytes = 0, age_days = 0;
    double bytes_max = no_size_limit;    // what it still takes when the disk is short of space
    record::StreamPtr stream = nullptr;  // null: no retention limits it

    // Returns its lasting size if it keeps the events of so many days.
    double bytes_for(double days) const {
        if (days >= age_days) return bytes + growth.bytes_per_day * (days - age_days);
        return std::max(bytes * days / age_days, std::min(bytes, growth.bytes_per_day * days));
    }
};

// `has_expired`: it was already losing its oldest events when its rate was measured. Then its growth comes from
// rising traffic, which RETAIN does not end.
void limit_by_retention(SizeOutlook& one, std::int64_t plain_bytes, bool has_expired) {
    const record::Stream& stream = *one.stream;
    if (stream.retain_ms < record::retain_forever_ms && !has_expired)
        one.bytes_max = one.bytes_for(in_days(stream.retain_ms));
    if (stream.retain_bytes >= 0 && plain_bytes > 0)
        one.bytes_max = std::min(
            one.bytes_max, one.bytes * static_cast<double>(stream.retain_bytes) / static_cast<double>(plain_bytes));
    if (one.bytes_max <= one.bytes) {
        one.bytes_max = one.bytes;
        one.growth.bytes_per_day = 0;
    }
    if (stream.retain_min_ms >= 0)
        one.bytes_max = std::min(one.bytes_max, one.bytes_for(in_days(stream.retain_min_ms)));
}

// Returns the fastest first. `spans` ends with the longest.
std::vector<SizeOutlook> size_outlooks(std::span<const DiskSpan> spans, const DiskTrend::FindStream& find_stream) {
    const DiskSpan& longest = spans.back();
    std::vector<SizeOutlook> all;
    for (const DiskSample::Object& object : longest.last->objects) {
        const record::StreamPtr stream = find_stream(object.id);
        if (stream == nullptr && (object.kind == "stream" || object.kind == "table")) continue;
        const auto size = [&object](const DiskSample& at) {
            return static_cast<double>(object_in(at, object.id).bytes);
        };
        SizeOutlook one{{object.kind, stream != nullptr ? stream->name : object.name, growth_per_day(spans, size)},
                        static_cast<double>(object.bytes),
                        object.oldest_ms > 0 ? in_days(longest.last->at_ms - object.oldest_ms) : 0};
        if (stream != nullptr && !stream->is_table()) {  // a table's retention removes only its changes
            one.stream = stream;
            const std::int64_t oldest_ms = object_in(*longest.first, object.id).oldest_ms;
            limit_by_retention(one, object.plain_bytes,
                               oldest_ms > 0 && object_in(*longest.middle, object.id).oldest_ms > oldest_ms);
        }
        all.push_back(std::move(one));
    }
    const auto size_of_rest = [](const DiskSample& at) {  // minus the capacity, which growth does not depend on
        double bytes = -static_cast<double>(at.free_bytes);
        for (const DiskSample::Object& object : at.objects)
            bytes -= static_cast<double>(object.bytes);
        return bytes;
    };
    all.push_back({{"other", "other files", growth_per_day(spans, size_of_rest)}});
    std::ranges::stable_sort(all, std::greater(), [](const SizeOutlook& one) { return one.growth.bytes_per_day; });
    return all;
}

// Returns the space that is needed in addition after so many days. It never falls with time, and may be negative.
double bytes_needed_in(std::span<const SizeOutlook> all, double days) {
    double needed = 0;
    for (const SizeOutlook& one : all)
        needed += std::min(one.growth.bytes_per_day * days, one.bytes_max - one.bytes);
    return needed;
}

std::optional<double> days_until_used(std::span<const SizeOutlook> all, double usable_bytes) {
    double fits = 0, overflows = forecast_days_max;
    if (bytes_needed_in(all, overflows) <= usable_bytes) return std::nullopt;
    while (overflows - fits > in_days(60'000)) {
        const double middle = (fits + overflows) / 2;
        (bytes_needed_in(all, middle) <= usable_bytes ? fits : overflows) = middle;
    }
    return fits;
}

// Returns the statement by which the stream needs space for only so many days, or "" if the server would refuse it or
// it would gain nothing.
std::string retention_statement(const record::Stream& stream, std::int64_t days) {
    const std::int64_t kept_ms = days * disk_day_ms;
    const bool has_min = stream.retain_min_ms >= 0;
    if (stream.is_protected || stream.schema.needs_keys()) return {};
    if (kept_ms >= (has_min ? stream.retain_min_ms : stream.retain_ms)) return {};
    const bool needs_min = has_min || kept_ms < stream.schema.dedup_within_ms;
    return concat("ALTER STREAM ", sql::quoted_if_needed(stream.name), needs_min ? " SET MIN " : " SET RETAIN ", days,
                  'd');
}

// Finds the longest round retention that fits, for as few streams as possible. A stream with less than a tenth of the
// growth is left alone.
std::string retention_advice(const std::vector<SizeOutlook>& all, double bytes_per_day, double usable_bytes) {
    for (const std::int64_t days : {3650, 1825, 730, 365, 270, 180, 120, 90, 60, 45, 30, 21, 14, 10, 7, 5, 3, 2, 1}) {
        std::vector<SizeOutlook> changed = all;
        std::vector<std::string> statements;
        for (SizeOutlook& one : changed) {
            if (one.growth.bytes_per_day <= bytes_per_day / 10 || statements.size() == advised_streams_max) break;
            std::string statement = one.stream != nullptr ? retention_statement(*one.stream, days) : "";
            if (statement.empty()) continue;
            statements.push_back(std::move(statement));
            one.bytes_max = std::min(one.bytes_max, one.bytes_for(static_cast<double>(days)));
            // A stream that the advice limits must fit for good.
            if (bytes_needed_in(changed, advice_lasts_days + static_cast<double>(days)) <= usable_bytes)
                return join_with(statements, "; ");
        }
    }
    return {};
}

}  // namespace

DiskTrend DiskTrend::decode(std::string_view bytes) {
    WireReader in(bytes);
    const std::uint32_t checksum = in.u32();
    if (!in.ok() || checksum != crc32c(0, bytes.substr(sizeof checksum)) || in.u8() != disk_trend_version) return {};
    DiskTrend trend;
    while (in.ok() && !in.at_end()) {
        DiskSample sample{in.i64(), in.i64()};
        for (std::size_t left = std::min<std::size_t>(in.u8(), disk_sample_objects_max); left > 0; --left)
            sample.objects.push_back(
                {in.i64(), in.i64(), in.i64(), in.i64(), std::string(in.bytes()), std::string(in.bytes())});
        trend.add(std::move(sample));
    }
    return in.ok() ? trend : DiskTrend();
}

std::string DiskTrend::encode() const {
    std::string body;
    WireWriter out(body);
    out.u8(disk_trend_version);
    for (const DiskSample& sample : samples_) {
        out.i64(sample.at_ms);
        out.i64(sample.free_bytes);
        out.u8(static_cast<std::uint8_t>(sample.objects.size()));
        for (const DiskSample::Object& object : sample.objects) {
            for (const std::int64_t number : {object.id, object.bytes, object.oldest_ms, object.plain_bytes})
                out.i64(number);
            out.bytes(object.kind);
            out.bytes(object.name);
        }
    }
    return concat(bytes_of(le32(crc32c(0, body))), body);
}

bool DiskTrend::wants_sample(std::int64_t now_ms) const {
    return samples_.empty() || std::abs(now_ms - samples_.back().at_ms) >= disk_hour_ms;
}

void DiskTrend::add(DiskSample sample) {
    CHECK(sample.objects.size() <= disk_sample_objects_max);
    const std::int64_t now_ms = sample.at_ms;
    while (!samples_.empty() && samples_.back().at_ms >= now_ms)  // the clock has gone back
        samples_.pop_back();
    if (!samples_.empty())
        for (DiskSample::Object& object : samples_.back().objects)
            object.kind = object.name = std::string();
    samples_.push_back(std::move(sample));
    while (samples_.size() > 3 && now_ms - samples_[1].at_ms >= disk_long_span_ms)
        samples_.pop_front();
    for (std::size_t i = 1; i + 1 < samples_.size() && now_ms - samples_[i + 1].at_ms >= disk_short_span_ms;) {
        if (samples_[i + 1].at_ms - samples_[i - 1].at_ms <= disk_day_ms / 2)
            samples_.erase(samples_.begin() + static_cast<std::ptrdiff_t>(i));
        else
            ++i;
    }
}

DiskForecast DiskTrend::forecast(double free_bytes, std::uint64_t capacity_bytes, const FindStream& find_stream) const {
    DiskForecast found{free_bytes};
    std::vector<DiskSpan> spans;
    for (const std::int64_t span_ms : {disk_short_span_ms, disk_long_span_ms})
        if (const std::optional<DiskSpan> span = last_span(samples_, span_ms)) spans.push_back(*span);
    if (spans.empty()) return found;
    const std::vector<SizeOutlook> all = size_outlooks(spans, find_stream);
    double bytes_per_day = 0;
    for (const SizeOutlook& one : all) {
        bytes_per_day += one.growth.bytes_per_day;
        if (one.growth.bytes_per_day >= 1 && found.growing.size() < growing_named_max)
            found.growing.push_back(one.growth);
    }
    found.bytes_per_day = bytes_per_day;
    const auto reserve = static_cast<double>(limits::disk_reserve_bytes);
    found.days_left = days_until_used(all, free_bytes - reserve - log_steps_bytes);
    if (!found.days_left || *found.days_left >= known_disk_warning_days) return found;
    // If possible, the advice leaves so much free that no alert stays and nothing is cut.
    const apply::DiskLevels levels(capacity_bytes, limits::disk_reserve_bytes);
    const auto low = static_cast<double>(levels.low);
    for (const double spare : {std::max(low, disk_free_bytes_min), low, reserve + static_cast<double>(levels.margin)})
        if (found.advice.empty()) found.advice = retention_advice(all, bytes_per_day, free_bytes - spare);
    return found;
}

}  // namespace weir::alert

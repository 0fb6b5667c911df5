#include "dialect/detail/otlp_schema.h"

#include <array>

namespace weir::dialect::otlp {
namespace tables {

using enum Kind;
using enum Presence;

constexpr std::array<std::string_view, 3> status_words{"unset", "ok", "error"};
constexpr std::array<std::string_view, 6> span_kind_words{"unspecified", "internal", "server",
                                                          "client",      "producer", "consumer"};
constexpr std::array<std::string_view, 3> temporality_words{"unspecified", "delta", "cumulative"};

extern const Message any_value;

constexpr auto key_value_members = std::to_array<Member>({
    {1, "key", text},
    {2, "value", any, "", unless_zero, &any_value},
});
constexpr Message key_value{key_value_members};

constexpr auto array_value_members = std::to_array<Member>({{1, "values", object, "", repeated, &any_value}});
constexpr Message array_value{array_value_members};

constexpr auto key_value_list_members = std::to_array<Member>({{1, "values", object, "", repeated, &key_value}});
constexpr Message key_value_list{key_value_list_members};

constexpr auto any_value_members = std::to_array<Member>({
    {1, "stringValue", text},
    {2, "boolValue", boolean},
    {3, "intValue", integer},
    {4, "doubleValue", real},
    {5, "arrayValue", object, "", unless_zero, &array_value},
    {6, "kvlistValue", object, "", unless_zero, &key_value_list},
    {7, "bytesValue", binary},
});
const Message any_value{any_value_members};

constexpr auto resource_members = std::to_array<Member>({{1, "attributes", attributes, "", repeated, &key_value}});
constexpr Message resource{resource_members};

constexpr auto scope_members = std::to_array<Member>({
    {1, "name", text, "scope"},
    {2, "version", text, "scope_version"},
    {3, "attributes", attributes, "scope_attributes", repeated, &key_value},
});
constexpr Message scope{scope_members};

constexpr auto log_record_members = std::to_array<Member>({
    {1, "timeUnixNano", time, "timestamp"},
    {11, "observedTimeUnixNano", time, "observed_time"},
    {3, "severityText", text, "event_type"},
    {2, "severityNumber", count, "severity_number"},
    {12, "eventName", text, "event_name"},
    {5, "body", any, "body", if_sent, &any_value},
    {9, "traceId", id, "trace_id"},
    {10, "spanId", id, "span_id"},
    {8, "flags", flags, "flags"},
    {6, "attributes", attributes, "attributes", repeated, &key_value},
    {7, "droppedAttributesCount", count, "dropped_attributes_count"},
});
constexpr Message log_record{log_record_members, true};

constexpr auto span_event_members = std::to_array<Member>({
    {1, "timeUnixNano", time, "timestamp"},
    {2, "name", text, "name"},
    {3, "attributes", attributes, "attributes", repeated, &key_value},
    {4, "droppedAttributesCount", count, "dropped_attributes_count"},
});
constexpr Message span_event{span_event_members};

constexpr auto span_link_members = std::to_array<Member>({
    {1, "traceId", id, "trace_id"},
    {2, "spanId", id, "span_id"},
    {3, "traceState", text, "trace_state"},
    {6, "flags", flags, "flags"},
    {4, "attributes", attributes, "attributes", repeated, &key_value},
    {5, "droppedAttributesCount", count, "dropped_attributes_count"},
});
constexpr Message span_link{span_link_members};

constexpr auto span_status_members = std::to_array<Member>({
    {3, "code", word, "status", unless_zero, nullptr, status_words},
    {2, "message", text, "status_message"},
});
constexpr Message span_status{span_status_members};

constexpr auto span_members = std::to_array<Member>({
    {7, "startTimeUnixNano", time, "timestamp"},
    {8, "endTimeUnixNano", time, "end_time"},
    {5, "name", text, "event_type"},
    {1, "traceId", id, "trace_id"},
    {2, "spanId", id, "span_id"},
    {4, "parentSpanId", id, "parent_span_id"},
    {3, "traceState", text, "trace_state"},
    {16, "flags", flags, "flags"},
    {6, "kind", word, "kind", unless_zero, nullptr, span_kind_words},
    {15, "status", inlined, "status", unless_zero, &span_status},
    {9, "attributes", attributes, "attributes", repeated, &key_value},
    {11, "events", object, "events", repeated, &span_event},
    {13, "links", object, "links", repeated, &span_link},
    {10, "droppedAttributesCount", count, "dropped_attributes_count"},
    {12, "droppedEventsCount", count, "dropped_events_count"},
    {14, "droppedLinksCount", count, "dropped_links_count"},
});
constexpr Message span{span_members, true};

constexpr auto exemplar_members = std::to_array<Member>({
    {2, "timeUnixNano", time, "timestamp"},
    {3, "asDouble", real, "value", if_sent},
    {6, "asInt", fixed_integer, "value", if_sent},
    {5, "traceId", id, "trace_id"},
    {4, "spanId", id, "span_id"},
    {7, "filteredAttributes", attributes, "attributes", repeated, &key_value},
});
constexpr Message exemplar{exemplar_members};

constexpr auto number_point_members = std::to_array<Member>({
    {3, "timeUnixNano", time, "timestamp"},
    {2, "startTimeUnixNano", time, "start_time"},
    {4, "asDouble", real, "value", if_sent},
    {6, "asInt", fixed_integer, "value", if_sent},
    {8, "flags", count, "flags"},
    {7, "attributes", attributes, "attributes", repeated, &key_value},
    {5, "exemplars", object, "exemplars", repeated, &exemplar},
});
constexpr Message number_point{number_point_members, true};

constexpr auto histogram_point_members = std::to_array<Member>({
    {3, "timeUnixNano", time, "timestamp"},
    {2, "startTimeUnixNano", time, "start_time"},
    {4, "count", fixed_count, "count", always},
    {5, "sum", real, "sum", if_sent},
    {11, "min", real, "min", if_sent},
    {12, "max", real, "max", if_sent},
    {6, "bucketCounts", fixed_count, "bucket_counts", repeated},
    {7, "explicitBounds", real, "explicit_bounds", repeated},
    {10, "flags", count, "flags"},
    {9, "attributes", attributes, "attributes", repeated, &key_value},
    {8, "exemplars", object, "exemplars", repeated, &exemplar},
});
constexpr Message histogram_point{histogram_point_members, true};

constexpr auto buckets_members = std::to_array<Member>({
    {1, "offset", zigzag, "offset", always},
    {2, "bucketCounts", count, "bucket_counts", repeated},
});
constexpr Message buckets{buckets_members};

constexpr auto exponential_point_members = std::to_array<Member>({
    {3, "timeUnixNano", time, "timestamp"},
    {2, "startTimeUnixNano", time, "start_time"},
    {4, "count", fixed_count, "count", always},
    {5, "sum", real, "sum", if_sent},
    {12, "min", real, "min", if_sent},
    {13, "max", real, "max", if_sent},
    {6, "scale", zigzag, "scale", always},
    {7, "zeroCount", fixed_count, "zero_count", always},
    {14, "zeroThreshold", real, "zero_threshold"},
    {8, "positive", object, "positive", unless_zero, &buckets},
    {9, "negative", object, "negative", unless_zero, &buckets},
    {10, "flags", count, "flags"},
    {1, "attributes", attributes, "attributes", repeated, &key_value},
    {11, "exemplars", object, "exemplars", repeated, &exemplar},
});
constexpr Message exponential_point{exponential_point_members, true};

constexpr auto quantile_members = std::to_array<Member>({
    {1, "quantile", real, "quantile", always},
    {2, "value", real, "value", always},
});
constexpr Message quantile{quantile_members};

constexpr auto summary_point_members = std::to_array<Member>({
    {3, "timeUnixNano", time, "timestamp"},
    {2, "startTimeUnixNano", time, "start_time"},
    {4, "count", fixed_count, "count", always},
    {5, "sum", real, "sum", always},
    {6, "quantileValues", object, "quantiles", repeated, &quantile},
    {8, "flags", count, "flags"},
    {7, "attributes", attributes, "attributes", repeated, &key_value},
});
constexpr Message summary_point{summary_point_members, true};

constexpr auto gauge_members = std::to_array<Member>({{1, "dataPoints", object, "", repeated, &number_point}});
constexpr Message gauge{gauge_members};

constexpr auto sum_members = std::to_array<Member>({
    {1, "dataPoints", object, "", repeated, &number_point},
    {2, "aggregationTemporality", word, "temporality", unless_zero, nullptr, temporality_words},
    {3, "isMonotonic", boolean, "monotonic", always},
});
constexpr Message sum{sum_members};

constexpr auto histogram_members = std::to_array<Member>({
    {1, "dataPoints", object, "", repeated, &histogram_point},
    {2, "aggregationTemporality", word, "temporality", unless_zero, nullptr, temporality_words},
});
constexpr Message histogram{histogram_members};

constexpr auto exponential_histogram_members = std::to_array<Member>({
    {1, "dataPoints", object, "", repeated, &exponential_point},
    {2, "aggregationTemporality", word, "temporality", unless_zero, nullptr, temporality_words},
});
constexpr Message exponential_histogram{exponential_histogram_members};

constexpr auto summary_members = std::to_array<Member>({{1, "dataPoints", object, "", repeated, &summary_point}});
constexpr Message summary{summary_members};

constexpr auto metric_members = std::to_array<Member>({
    {1, "name", text, "event_type"},
    {2, "description", text, "description"},
    {3, "unit", text, "unit"},
    {12, "metadata", attributes, "metadata", repeated, &key_value},
    {5, "gauge", object, "", unless_zero, &gauge},
    {7, "sum", object, "", unless_zero, &sum},
    {9, "histogram", object, "", unless_zero, &histogram},
    {10, "exponentialHistogram", object, "", unless_zero, &exponential_histogram},
    {11, "summary", object, "", unless_zero, &summary},
});
constexpr Message metric{metric_members};

constexpr auto scope_logs_members = std::to_array<Member>({
    {1, "scope", object, "", unless_zero, &scope},
    {2, "logRecords", object, "", repeated, &log_record},
});
constexpr Message scope_logs{scope_logs_members};

constexpr auto resource_logs_members = std::to_array<Member>({
    {1, "resource", object, "", unless_zero, &resource},
    {2, "scopeLogs", object, "", repeated, &scope_logs},
});
constexpr Message resource_logs{resource_logs_members};

constexpr auto logs_request_members =
    std::to_array<Member>({{1, "resourceLogs", object, "", repeated, &resource_logs}});
constexpr Message logs_request{logs_request_members};

constexpr auto scope_spans_members = std::to_array<Member>({
    {1, "scope", object, "", unless_zero, &scope},
    {2, "spans", object, "", repeated, &span},
});
constexpr Message scope_spans{scope_spans_members};

constexpr auto resource_spans_members = std::to_array<Member>({
    {1, "resource", object, "", unless_zero, &resource},
    {2, "scopeSpans", object, "", repeated, &scope_spans},
});
constexpr Message resource_spans{resource_spans_members};

constexpr auto spans_request_members =
    std::to_array<Member>({{1, "resourceSpans", object, "", repeated, &resource_spans}});
constexpr Message spans_request{spans_request_members};

constexpr auto scope_metrics_members = std::to_array<Member>({
    {1, "scope", object, "", unless_zero, &scope},
    {2, "metrics", object, "", repeated, &metric},
});
constexpr Message scope_metrics{scope_metrics_members};

constexpr auto resource_metrics_members = std::to_array<Member>({
    {1, "resource", object, "", unless_zero, &resource},
    {2, "scopeMetrics", object, "", repeated, &scope_metrics},
});
constexpr Message resource_metrics{resource_metrics_members};

constexpr auto metrics_request_members =
    std::to_array<Member>({{1, "resourceMetrics", object, "", repeated, &resource_metrics}});
constexpr Message metrics_request{metrics_request_members};

}  // namespace tables

const Message& request_of(Signal signal) {
    if (signal == Signal::logs) return tables::logs_request;
    return signal == Signal::traces ? tables::spans_request : tables::metrics_request;
}

}  // namespace weir::dialect::otlp

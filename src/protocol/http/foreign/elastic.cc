// Elasticsearch's write API under /es: _bulk, single documents, and what senders ask before them.
//
// One body can name several streams. They go through the intake one after the other. If one of them fails for now, the
// whole request gets a 503, because some senders do not retry single items.
#include "base/concat.h"
#include "base/json_text.h"
#include "base/utf8.h"
#include "dialect/bulk.h"
#include "http/foreign/request.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

// The official clients refuse every response without it.
constexpr const char* elastic_lines = "X-Elastic-Product: Elasticsearch\r\n";
constexpr std::size_t elastic_index_bytes_max = 255;

// What senders set up. All of it is said to exist, so that they do not upload it, and uploads are ignored.
constexpr std::array<std::string_view, 9> elastic_setup{
    "_index_template", "_component_template", "_template", "_ilm", "_ingest", "_data_stream", "_alias", "_aliases",
    "_nodes"};

// Typed clients, such as Java's, throw if an answer lacks a member that Elastic's API specification requires. Those
// members have fixed values where Weirhouse has no such thing.
constexpr std::string_view elastic_shards = R"({"total":1,"successful":1,"failed":0})";
constexpr std::string_view elastic_build =
    R"("build_flavor":"default","build_type":"unknown","build_hash":"unknown","build_date":"1970-01-01T00:00:00Z",)"
    R"("build_snapshot":false,"lucene_version":"0.0.0","minimum_wire_compatibility_version":"7.17.0",)"
    R"("minimum_index_compatibility_version":"7.0.0")";
constexpr std::string_view elastic_health =
    R"({"cluster_name":"weirhouse","status":"green","timed_out":false,"number_of_nodes":1,"number_of_data_nodes":1,)"
    R"("active_primary_shards":1,"active_shards":1,"relocating_shards":0,"initializing_shards":0,)"
    R"("unassigned_shards":0,"unassigned_primary_shards":0,"delayed_unassigned_shards":0,"number_of_pending_tasks":0,)"
    R"("number_of_in_flight_fetch":0,"task_max_waiting_in_queue_millis":0,"active_shards_percent_as_number":100.0})";

// One stream of a request.
struct BulkStream {
    std::string name;
    Status status;
    std::vector<std::uint32_t> rejected{};
    std::vector<replica::IngestError> errors{};  // the first of them
};

// Owner: the intake from submit() to a receipt, and the loop otherwise. After a temporary failure, the intake may still
// be using it.
struct BulkProgress {
    dialect::Bulk bulk;
    std::vector<BulkStream> streams;  // one a part; empty until the body is read
    std::size_t current = 0;

    // Moves on to a stream that may be used. False: none is left.
    bool find_usable() {
        while (current < streams.size() && !streams[current].status)
            ++current;
        return current < streams.size();
    }
    Result<record::Translated> take_current(std::size_t bytes_max) {
        if (!find_usable()) return record::Translated();
        if (bulk.parts[current].text.size() > bytes_max) return Error{Errc::too_large, "too large for this thread"};
        record::Translated part = std::exchange(bulk.parts[current], {});
        part.waiting_bytes = bulk.items.capacity() * sizeof(dialect::BulkItem);
        for (const record::Translated& other : bulk.parts)
            part.waiting_bytes += other.text.capacity();
        return part;
    }
};

bool has_dated_streams(const catalog::CatalogSnapshot& names, std::string_view family) {
    for (const auto& [name, stream] : names.streams)
        if (name.size() > family.size() && name.starts_with(family) && dialect::family_of_stream(name) == family)
            return true;
    return false;
}

// Whether only this stream's items have failed, and sending them again cannot help.
bool is_fault_of_stream(const Error& error) {
    return error.code == Errc::not_found || error.code == Errc::conflict || error.code == Errc::invalid_argument ||
           error.code == Errc::already_exists || error.code == Errc::unsupported || error.code == Errc::forbidden;
}

void append_elastic_error(std::string& out, int status, std::string_view reason) {
    const std::string_view type = status == 401 || status == 403 ? "security_exception"
                                  : status == 404                ? "index_not_found_exception"
                                  : status == 429                ? "es_rejected_execution_exception"
                                  : status == 503                ? "unavailable_shards_exception"
                                                                 : "illegal_argument_exception";
    const std::string causes = '[' + json_object({{"type", type}, {"reason", reason}}) + ']';
    const std::string error = json_object({{"root_cause", RawJson{causes}}, {"type", type}, {"reason", reason}});
    append_members(out, {{"error", RawJson{error}}, {"status", status}});
}

class ElasticRequest final : public ForeignRequest {
  public:
    Answer handshake(std::string_view) const override { return {.headers = elastic_lines, .body = handshake_}; }

    std::optional<intake::Plan> next_plan(const intake::Receipt& receipt) override {
        const Status& status = receipt.outcome.status;
        if ((!status && !is_fault_of_stream(status.error())) || !progress_->find_usable()) return std::nullopt;
        BulkStream& stream = progress_->streams[progress_->current++];
        stream = {stream.name, status, receipt.rejected, receipt.outcome.errors};
        if (!progress_->find_usable()) return std::nullopt;
        intake::Plan plan = receipt.plan;
        plan.translate = [progress = progress_](std::string_view, std::size_t bytes_max) {
            return progress->take_current(bytes_max);
        };
        return plan;
    }

    Answer answer(const intake::Receipt& last) const override {
        const Status& status = last.outcome.status;
        if (!status && (!is_fault_of_stream(status.error()) || progress_->streams.empty()))
            return refusal(problem_of(status.error()));
        return is_bulk_ ? bulk_answer() : document_answer(last.outcome);
    }

  private:
    std::optional<Problem> make_plan(const RequestHead& head, const SenderAccess& access, intake::Plan& plan) override {
        const auto segments = path_segments(head.path().substr(std::string_view("/es").size()));
        if (!segments) return Problem{.detail = "a '%' in the path must be followed by two hex digits other than 00"};
        const std::vector<std::string>& path = *segments;
        const bool reads = head.method == "GET" || head.method == "HEAD";
        const bool writes = head.method == "POST" || head.method == "PUT";
        const bool has_index = !path.empty() && !path[0].starts_with('_');
        is_bulk_ =
            (path.size() == 1 && path[0] == "_bulk") ||
            (has_index && path.back() == "_bulk" && (path.size() == 2 || (path.size() == 3 && path[1] != "_doc")));
        // Before version 7, any name of a type stood for _doc. rsyslog still sends one.
        const bool is_document = has_index && (path.size() == 2 || path.size() == 3) &&
                                 (path[1] == "_doc" || path[1] == "_create" || !path[1].starts_with('_'));
        if (writes && (is_bulk_ || is_document)) {
            if (!is_bulk_ && path.size() == 3) id_ = path[2];
            plan_documents(has_index ? path[0] : "", access, plan);
            return std::nullopt;
        }
        if (reads) handshake_ = description_of(path, access.rules.elasticsearch_version);
        // PUT creates an index. A POST to it brings a document, which must not be acknowledged and dropped.
        const bool is_index = has_index && path.size() == 1 && head.method != "POST";
        const bool is_setup =
            is_index ||
            (!path.empty() && (std::ranges::count(elastic_setup, path[0]) > 0 || path.back() == "_refresh"));
        if (is_setup && (reads || writes)) handshake_ = setup_answer(path, is_index, reads);
        if (!handshake_.empty()) return std::nullopt;
        return Problem{.detail =
                           "Weirhouse only adds documents, at /es/_bulk and /es/INDEX/_doc; to read them, send "
                           "SQL to /v1/sql"};
    }

    static std::string setup_answer(const std::vector<std::string>& path, bool is_index, bool reads) {
        if (path.back() == "_refresh") return json_object({{"_shards", RawJson{elastic_shards}}});
        if (reads) return "{}";
        if (is_index) return json_object({{"acknowledged", true}, {"shards_acknowledged", true}, {"index", path[0]}});
        return R"({"acknowledged":true})";
    }

    // Empty: nothing is known at this path.
    static std::string description_of(const std::vector<std::string>& path, const std::string& version) {
        const std::string license = R"("license":{"uid":"weirhouse","type":"oss","mode":"oss","status":"active"})";
        if (path.empty())
            return R"({"name":"weirhouse","cluster_name":"weirhouse","cluster_uuid":"weirhouse","version":{"number":")" +
                   concat(version, "\",", elastic_build, R"(},"tagline":"You Know, for Search"})");
        if (path[0] == "_license") return '{' + license + '}';
        if (path[0] == "_xpack") return '{' + license + R"(,"features":{}})";
        if (path.size() == 2 && path[1] == "health") return std::string(elastic_health);
        return {};
    }

    void plan_documents(const std::string& index, const SenderAccess& access, intake::Plan& plan) {
        plan.has_documents = true;
        plan.translate = [progress = progress_, index, id = id_, is_bulk = is_bulk_, &keys = access.keys,
                          &names = access.catalog, caller = access.caller](
                             std::string_view body, std::size_t bytes_max) -> Result<record::Translated> {
            const auto has_dated = [&names](std::string_view family) {
                return has_dated_streams(*names.snapshot(), family);
            };
            progress->bulk = TRY(is_bulk ? dialect::read_bulk(body, index, bytes_max, has_dated)
                                         : dialect::read_document(body, index, id, bytes_max, has_dated));
            for (const record::Translated& part : progress->bulk.parts)
                progress->streams.push_back({part.stream, check_destination(keys, caller, part.stream)});
            return progress->take_current(bytes_max);
        };
    }

    Answer document_answer(const replica::IngestOutcome& outcome) const {
        const BulkStream& stream = progress_->streams.at(0);
        if (!stream.status) return refusal(problem_of(stream.status.error()));
        if (outcome.rejected > 0) return refusal({.detail = rejected_text(outcome)});
        const bool is_new = outcome.accepted > 0;
        return {.status = is_new ? 201 : 200,
                .headers = elastic_lines,
                .body = json_object({{"_index", stream.name},
                                     {"_id", id_},
                                     {"_version", 1},
                                     {"result", is_new ? "created" : "noop"},
                                     {"_shards", RawJson{elastic_shards}},
                                     {"_seq_no", 0},
                                     {"_primary_term", 1}})};
    }

    Answer bulk_answer() const {
        const bool has_errors = std::ranges::any_of(
            progress_->streams, [](const BulkStream& stream) { return !stream.status || !stream.rejected.empty(); });
        // Fluent Bit searches for exactly this text.
        Answer out{
            .headers = elastic_lines,
            .body = has_errors ? R"({"took":0,"errors":true,"items":[)" : R"({"took":0,"errors":false,"items":[)"};
        std::string& body = out.body;
        std::size_t errors = 0;
        for (const dialect::BulkItem& item : progress_->bulk.items) {
            const BulkStream& stream = progress_->streams[item.part];
            append_comma(body);
            body.append("{\"").append(item.action).append("\":{");
            // The name of a stream that failed can be long, and each item would repeat it.
            const bool is_named = stream.status || errors < limits::answer_list_max;
            append_member(body, "_index", is_named ? cut_utf8(stream.name, elastic_index_bytes_max) : "");
            if (stream.status && !std::ranges::binary_search(stream.rejected, item.line)) {
                body += ",\"status\":201}}";
                continue;
            }
            // Never 409, which senders take for a duplicate.
            const int status = !stream.status && stream.status.error().code == Errc::not_found ? 404 : 400;
            if (++errors <= limits::answer_list_max) {
                append_elastic_error(body, status, reason_for(stream, item.line));
            } else {
                body += R"(,"error":{"type":"rejected","reason":"too many to list"})";
                append_member(body, "status", status);
            }
            body += "}}";
        }
        body += "]}";
        return out;
    }

    static std::string_view reason_for(const BulkStream& stream, std::uint32_t line) {
        if (!stream.status) return stream.status.error().detail;
        const auto error = std::ranges::find(stream.errors, line, &replica::IngestError::index);
        return error != stream.errors.end() ? std::string_view(error->message) : "rejected";
    }

    void describe(const Problem& problem, Answer& out) const override {
        out.headers += elastic_lines;
        out.body = "{";
        append_elastic_error(out.body, problem.status, problem.detail);
        out.body += '}';
    }

    std::string handshake_;
    bool is_bulk_ = false;
    std::string id_;  // of a single document
    const std::shared_ptr<BulkProgress> progress_ = std::make_shared<BulkProgress>();
};

}  // namespace

std::unique_ptr<ForeignRequest> elastic_request() {
    return std::make_unique<ElasticRequest>();
}

}  // namespace weir::http

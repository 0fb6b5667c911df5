// The batches of Kafka's clients in admission, and where it closes its own.
#include "admission_bench.h"
#include "base/prng.h"

#include <string>
#include <vector>

namespace weir::replica::test {
namespace {

record::StreamPtr a_timed_stream(record::OnError on_error = record::OnError::dead_letter) {
    auto stream = std::make_shared<record::Stream>(*a_stream(2, on_error));
    record::Column time;
    time.type = record::ColumnType::timestamp;
    time.source = record::ColumnSource::timestamp;
    stream->schema.columns.push_back(time);
    stream->schema.event_time = 1;
    return stream;
}

// One record for each letter, which is its id and its key; '!' is no JSON. A sequence of -1 is not idempotent.
void produce(Bench& b, std::string_view ids, std::int32_t sequence = -1) {
    record::BatchBuilder builder;
    const record::Header headers[] = {{"h", "v"}};
    for (const char& id : ids)
        builder.add(5000, std::string_view(&id, 1), id == '!' ? "!" : R"({"id":")" + std::string(1, id) + "\"}",
                    headers);
    IngestRequest request = b.request("");
    request.body = builder.finish(0, -1, record::Codec::lz4, record::reader_version);
    request.batch = std::make_unique<ClientBatch>();
    ClientBatch& batch = *request.batch;
    batch.partition = 1;
    batch.count = builder.count();
    batch.min_time_ms = batch.max_time_ms = 5000;
    batch.producer = sequence < 0 ? -1 : 7;
    batch.first_sequence = sequence;
    batch.reader = record::validate(record::read_batch(request.body).value(), 1 << 20, [&](const record::Record& r) {
                       batch.records.push_back(r);
                   }).value();
    record::JsonDecoder().decode_records(b.stream->schema, batch.records, batch.reader.bytes(), b.clock.wall, {1},
                                         nullptr, *request.events);
    b.admission.on_message(std::move(request));
}

// "partition@offset keys", and "lz4" if it is still compressed.
std::vector<std::string> stored_batches(Bench& b) {
    std::vector<std::string> all;
    for (const log::BatchSection& section : b.sections<log::BatchSection>()) {
        const record::BatchView batch = record::read_batch(section.batch).value();
        CHECK(batch.header.base_offset == section.base_offset);
        CHECK(batch.header.leader_epoch == 4);
        std::string text = std::to_string(section.partition) + "@" + std::to_string(section.base_offset) + " ";
        REQUIRE(record::validate(batch, 1 << 20, [&](const record::Record& r) {
            text += r.key;
            const bool is_dead = section.partition == dead_letter_partition;
            CHECK(record::find_header(is_dead ? record::find_header(r.headers, "headers") : r.headers, "h") == "v");
        }));
        all.push_back(text + (batch.codec() == record::Codec::lz4 ? " lz4" : ""));
    }
    return all;
}

}  // namespace

TEST_CASE("admission: a client's batch stays as it is, unless it loses records") {
    Bench b(a_timed_stream());
    produce(b, "ab");
    produce(b, "cad!");
    produce(b, "ef");
    b.step_and_commit();
    CHECK(stored_batches(b) == std::vector<std::string>{"1@100 ab lz4", "1@102 cd", "1@104 ef lz4", "-1@0 !"});
    REQUIRE(b.outcomes.size() == 3);
    CHECK(b.outcomes[0].base_offset == 100);
    CHECK(b.outcomes[1].status);
    CHECK(b.outcomes[1].base_offset == no_base_offset);
    CHECK(b.outcomes[2].base_offset == 104);
    const auto sections = b.sections<log::BatchSection>();
    CHECK(sections[1].fingerprints.size() == 2);
    CHECK(sections[1].fingerprints != sections[0].fingerprints);
    CHECK(b.proposals[0].buffer->parts[1].carried.at(0).rows == std::vector<std::uint32_t>{0, 2});
}

TEST_CASE("admission: a stream without an event time gives a client's records their arrival time") {
    Bench b;
    produce(b, "ab");
    b.step_and_commit();
    CHECK(stored_batches(b) == std::vector<std::string>{"1@100 ab"});
    CHECK(b.sections<log::BatchSection>()[0].min_time_ms == b.entry(0).append_time_ms);
    CHECK(b.outcomes.at(0).base_offset == 100);
    CHECK(b.outcomes.at(0).append_time_ms == b.entry(0).append_time_ms);
}

TEST_CASE("admission: ON ERROR REJECT refuses all of a client's batch, and takes neither its ids nor its sequence") {
    Bench b(a_timed_stream(record::OnError::reject));
    produce(b, "a!b", 0);
    produce(b, "ab", 0);
    b.step_and_commit();
    REQUIRE(b.outcomes.size() == 2);
    CHECK(b.outcomes[0].fault == BatchFault::invalid_record);
    CHECK(b.outcomes[0].errors.at(0).index == 1);
    CHECK(b.outcomes[1].base_offset == 100);
    CHECK(b.sections<log::CountsSection>().at(0).refused == 3);
}

TEST_CASE("admission: a producer's retry gets the first answer, once that is committed") {
    Bench b(a_timed_stream());
    produce(b, "ab", 0);
    produce(b, "ab", 0);
    (void)b.admission.step();
    CHECK(b.proposals.at(0).waiters.size() == 2);
    produce(b, "ab", 0);
    (void)b.admission.step();
    CHECK(b.outcomes.empty());
    CHECK(b.waits.at(0).first == b.proposals[0].index);
    b.step_and_commit();
    produce(b, "ab", 0);
    b.step_and_commit();
    REQUIRE(b.outcomes.size() == 3);
    for (const IngestOutcome& outcome : b.outcomes)
        CHECK(outcome.base_offset == 100);

    produce(b, "c", 3);
    produce(b, "a", 2);  // only a duplicate, and it still takes its sequence
    produce(b, "c", 3);
    b.step_and_commit();
    CHECK(b.outcomes.at(3).fault == BatchFault::out_of_order);
    CHECK(b.outcomes.at(5).base_offset == 102);
    CHECK(stored_batches(b) == std::vector<std::string>{"1@100 ab lz4", "1@102 c lz4"});
    CHECK(b.sections<log::Produced>().at(1).base_offset == no_base_offset);
}

TEST_CASE("admission: a partition whose batches do not shrink is tried less often, until one does") {
    Bench b(a_stream(1, record::OnError::dead_letter, false));
    Prng prng(1);
    std::string random(20'000, ' ');
    for (char& letter : random)
        letter = static_cast<char>('a' + prng.below(26));
    const auto f = [&b](const std::string& text, int count) {
        std::string codecs;
        for (int i = 0; i < count; i++) {
            b.send(R"({"id":")" + text + "\"}");
            b.step_and_commit();
            const std::string_view batch = b.sections<log::BatchSection>().back().batch;
            codecs += record::is_server_compressed(record::read_batch(batch).value()) ? 'z' : '-';
        }
        return codecs;
    };
    const std::string same(20'000, 'x');
    CHECK(f(random, 3) == "---");
    CHECK(f(same, 1) == "z");
    CHECK(f(random, 4) == "----");
    CHECK(f(same, 18) == "---------------zzz");
}

TEST_CASE("admission: batches close at 1 MiB, each with its own ids and columns") {
    Bench b(a_stream(1));
    std::string body;
    for (int i = 0; i < 25; i++)
        body += R"({"id":")" + std::to_string(i) + "\"" + std::string(100'000, ' ') + "}\n";
    IngestRequest request = b.request(body);
    const std::vector<record::Fingerprint> ids = request.events->fingerprint;
    b.admission.on_message(std::move(request));
    b.step_and_commit();
    const auto sections = b.sections<log::BatchSection>();
    REQUIRE(sections.size() == 3);
    for (std::uint32_t i = 0; i < 3; i++) {
        CHECK(sections[i].batch.size() <= record::batch_bytes_target);
        CHECK(sections[i].base_offset == 100 + i * 10);
        CHECK(sections[i].fingerprints.front() == ids[std::size_t{i} * 10]);
        const std::vector<std::uint32_t>& rows = b.proposals[0].buffer->parts[i].carried.at(0).rows;
        CHECK(rows.front() == i * 10);
        CHECK(rows.size() == sections[i].count);
    }
}

}  // namespace weir::replica::test

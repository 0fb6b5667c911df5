// Kafka record batch, magic 2 (KIP-98; the protocol guide's "Record Batch"): the one layout of an accepted batch on the
// wire, in memory, in the write-ahead log and in the segment.
//
//   base_offset i64 | batch_length i32 | leader_epoch i32 | magic i8 = 2 | crc u32 | attributes i16 | last_offset_delta
//   i32 base_timestamp i64 | max_timestamp i64 | producer_id i64 | producer_epoch i16 | base_sequence i32 | count i32 |
//   records record: length varint | attributes i8 | timestamp_delta varlong | offset_delta varint | key | value |
//   headers
//
// All big-endian; varints are zigzag. The CRC-32C starts at attributes, after the fields that the leader sets.
#pragma once

#include "base/result.h"
#include "base/wire.h"
#include "record/reader_version.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

struct BatchHeader {
    be64 base_offset;
    be32 batch_length;  // bytes after this field
    be32 leader_epoch;
    std::int8_t magic;  // 2
    beu32 crc;          // of everything after this field
    // Bits 0-2 codec, 3 timestamp type, 4 transactional, 5 control. Ours: 8-11 ReaderVersion, 12 to 14 below.
    be16 attributes;
    be32 last_offset_delta;
    be64 base_timestamp_ms;
    be64 max_timestamp_ms;
    be64 producer_id;
    be16 producer_epoch;
    be32 base_sequence;
    be32 count;
};
static_assert(sizeof(BatchHeader) == 61 && alignof(BatchHeader) == 1);

constexpr int log_append_time_bit = 0x08;  // of `attributes`
constexpr int transactional_bit = 0x10;
constexpr int server_compressed_bit = 0x1000;  // see compress_batch()
constexpr int undecoded_bit = 0x2000;          // a value may have a schema id and not decode, so apply has to look
constexpr int untimed_bit = 0x4000;  // of a derived stream: an event whose time is the append time may have had none
constexpr std::size_t batch_header_bytes = sizeof(BatchHeader);
// Where batches that we build are closed: Kafka's consumers ask for this much of a partition at a time.
constexpr std::size_t batch_bytes_target = std::size_t{1} << 20;

enum class Codec : std::uint8_t { none = 0, gzip = 1, snappy = 2, lz4 = 3, zstd = 4 };

struct Header {
    std::string_view key;
    std::string_view value;  // data() == nullptr is Kafka's null value
};

struct Record;

// Appends records; finish() completes the header. One object is reused for many batches (reset keeps the memory).
class BatchBuilder {
  public:
    void reset();
    bool empty() const { return count_ == 0; }
    std::int32_t count() const { return count_; }
    std::size_t bytes() const { return out_.size(); }  // header included
    // Makes room for `bytes` more of keys and values in `records`; growing by itself takes up to three times as much.
    void reserve(std::size_t records, std::size_t bytes);
    std::int64_t min_timestamp_ms() const { return min_ms_; }
    std::int64_t max_timestamp_ms() const { return max_ms_; }
    // `key` nullopt is Kafka's null key; a value with data() == nullptr is its null value (a tombstone). Bytes are
    // copied unchanged. `follows`: see Record. Cost: about 40 ns for a value of 260 bytes.
    void add(std::int64_t timestamp_ms, std::optional<std::string_view> key, std::string_view value,
             std::span<const Header> headers = {}, std::uint8_t follows = 0);
    void add_record(const Record& record, std::int64_t timestamp_ms);  // its key, value and headers
    // Leaves a gap: the next record gets this offset, less the base offset. Without another, the batch ends there.
    void skip_to(std::int32_t offset_delta) { gaps_ = offset_delta - count_; }
    void mark_undecoded() { marks_ |= undecoded_bit; }
    void mark_untimed() { marks_ |= untimed_bit; }
    // Sets lengths, counts, offsets, epoch and CRC; returns the batch, valid until the next call on this object.
    // `codec` none, lz4 or zstd compresses the records part; the other two are CHECKed. Precondition: !empty().
    // `reader`: by whose rules the events were accepted.
    std::string_view finish(std::int64_t base_offset, std::int32_t leader_epoch, Codec codec = Codec::none,
                            ReaderVersion reader = ReaderVersion::plain);
    std::string take();  // after finish(): moves the bytes out; the object is as if reset

  private:
    // All of a record but its headers, which have `headers_bytes` and which the caller appends.
    void begin_record(std::int64_t timestamp_ms, std::optional<std::string_view> key, std::string_view value,
                      std::size_t headers_bytes, std::uint8_t follows);

    std::string out_;     // header, then the records uncompressed
    std::string packed_;  // the last finish() with a codec wrote here
    bool is_packed_ = false;
    int marks_ = 0;
    std::int32_t count_ = 0, gaps_ = 0;
    std::int64_t base_ms_ = 0, min_ms_ = 0, max_ms_ = 0;
};

// The header of the batch at the front of `bytes`, checked for length and magic but not for the CRC.
// Errors: corrupt (too short, wrong magic, negative or absurd length or count), unsupported (a later ReaderVersion).
struct BatchView {
    BatchHeader header;
    std::string_view bytes;  // the whole batch
    std::string_view records() const { return bytes.substr(batch_header_bytes); }
    Codec codec() const { return static_cast<Codec>(header.attributes & 7); }
    ReaderVersion reader() const { return static_cast<ReaderVersion>(header.attributes >> 8 & 15); }
    std::int64_t next_offset() const { return header.base_offset + header.last_offset_delta + 1; }
};
Result<BatchView> read_batch(std::string_view bytes);
// The CRC over a batch from read_batch. Errors: corrupt.
Status check_crc(const BatchView& batch);
// Computes the CRC again, after any change of the batch.
void renew_crc(std::string& batch);
// Makes a client's valid batch one of ours: it names its reader, and its records' real latest time. The CRC follows
// from the client's, without another pass over the records.
void adopt_batch(std::string& batch, std::int64_t max_timestamp_ms, ReaderVersion reader, bool has_undecoded = false);
// Says that the records' time is that of their arrival (Kafka's LogAppendTime). The CRC follows.
void mark_append_time(std::string& batch);
// Sets the fields that the CRC does not cover.
void place_batch(std::string& batch, std::int64_t base_offset, std::int32_t leader_epoch);

// From format 6 on, the leader compresses large batches before they enter the log. Such a batch has
// server_compressed_bit and one frame, perhaps with padding behind it. The frame is zstd, or from format 10 on also LZ4
// (lz4_frame.h). Consumers that may lack the codec get the batch as it was before.
//
// Whether a batch is uncompressed, and has a size that is worth trying.
bool may_compress_batch(std::string_view batch);
// nullopt: it shrinks too little to pay for inflating it at each read. zstd must reach a half, and LZ4 three quarters.
// About 2 ns a byte for zstd, and 0.5 for LZ4.
std::optional<std::string> compress_batch(std::string_view batch, Codec codec = Codec::zstd);
bool is_server_compressed(const BatchView& batch);
// The size of a batch before the server compressed it, which limits and sizes count. What a client compressed
// counts as it is.
std::size_t plain_size(const BatchView& batch);
// That size less the stored one. It is 0 for what is no batch, and can be negative after filter_batch().
std::int64_t saved_bytes_of(std::string_view batch);
// Appends the batch as it was before the server compressed it. Errors, after which `out` is unchanged: corrupt.
Status append_plain_batch(const BatchView& batch, std::string& out);
// The same for a consumer that reads LZ4: a batch in that codec stays compressed, and only loses our bit and padding.
Status append_plain_or_lz4_batch(const BatchView& batch, std::string& out);

struct Record {
    std::int64_t offset = 0;
    std::int64_t timestamp_ms = 0;
    bool has_key = false;
    std::string_view key;
    bool has_value = false;  // false: Kafka's null value (tombstone)
    std::string_view value;
    std::string_view headers;                     // raw: varint count, then {key, value} pairs
    ReaderVersion reader = ReaderVersion::plain;  // of its batch
    // Ours, in the attributes that Kafka does not use: 1 + the partition of the stream's event that arrived just before
    // this one in the same entry; 0: none, or unknown. An entry has a batch for each partition, and this keeps the
    // order among them.
    std::uint8_t follows = 0;
};

// Gaps, as Kafka's compaction leaves them: a batch keeps its range of offsets, and has fewer records.
//
// The batch with only the records that `keeps` wants, which it is asked about in order. Empty: none is left. What was
// gzip or snappy is no longer compressed, and what the server compressed keeps its mark. Errors: as RecordIterator.
Result<std::string> filter_batch(const BatchView& batch, const std::function<bool(const Record&)>& keeps);
// One without records for the offsets from `from` up to `to`, at most INT32_MAX of them.
std::string empty_batch(std::int64_t from, std::int64_t to, std::int32_t leader_epoch);
// A control batch with the commit marker of no producer. Consumers move past its offset, and deliver nothing.
std::string marker_batch(std::int64_t offset, std::int32_t leader_epoch);
// Its range of offsets ends before `to` from now on. The CRC follows.
void extend_batch(std::string& batch, std::int64_t to);

// The headers of a record. Errors: corrupt.
Result<std::vector<Header>> read_headers(std::string_view raw);
// The value of the last header of this name; data() == nullptr: there is none, or it is null.
std::string_view find_header(std::string_view raw, std::string_view name);

// An MQTT source gives this header to an empty message. It stays with the events that are derived from that one. Such
// an event neither replaces nor deletes the row of its key.
constexpr std::string_view empty_message_header = "weir-empty";
inline bool is_of_empty_message(const Record& record) {
    return record.headers.size() > empty_message_header.size() &&
           find_header(record.headers, empty_message_header).data() != nullptr;
}

// Walks a batch's records lazily. Bytes stay where they are (uncompressed) or in this object's buffer (compressed).
class RecordIterator {
  public:
    // Errors: corrupt, too_large (inflated beyond the limit), unsupported (codec).
    static Result<RecordIterator> open(const BatchView& batch, std::size_t inflated_bytes_max);
    // The next record; false at the end. Errors: corrupt. Slices are valid until this object dies or moves.
    Result<bool> next(Record& out);
    // The uncompressed records have at least this many readable bytes behind each value: 0 for uncompressed input whose
    // caller did not promise padding, 64 for what this object inflated.
    bool inflated() const { return inflated_; }
    std::string_view bytes() const { return bytes_; }  // of all records, uncompressed
    void rewind() {
        at_ = bytes_;
        left_ = count_;
    }

  private:
    std::string buffer_;
    std::string_view bytes_, at_;
    std::int64_t base_offset_ = 0, base_ms_ = 0;
    std::int32_t count_ = 0, left_ = 0;
    ReaderVersion reader_ = ReaderVersion::plain;
    bool inflated_ = false;
};

// Everything Kafka would refuse at produce: CRC, count = last_offset_delta + 1, records well formed and dense, no
// trailing bytes, no control or transactional bit, decompression within `inflated_bytes_max`. Errors: corrupt,
// too_large, unsupported. Cost: the CRC (0.05 ns a byte), the inflation and about 10 ns a record.
Status validate(const BatchView& batch, std::size_t inflated_bytes_max);
// The same, showing each record on the way. Their slices stay valid as long as the batch and the result.
Result<RecordIterator> validate(const BatchView& batch, std::size_t inflated_bytes_max,
                                const std::function<void(const Record&)>& on_record);

}  // namespace weir::record

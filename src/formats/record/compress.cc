#include "record/compress.h"

#include "base/check.h"
#include "base/wire.h"
#include "record/zstd_frame.h"

#include <algorithm>
#include <lz4frame.h>
#include <memory>
#include <zstd.h>

namespace weir::record {
namespace {

constexpr int zstd_level = 3;

// Space for a frame is taken behind `out`'s end; what the compressor leaves over is given back.
void deflate_lz4(std::string_view in, std::string& out) {
    LZ4F_preferences_t preferences{};
    // Kafka's Java client reads only frames of independent blocks (KIP-57).
    preferences.frameInfo.blockMode = LZ4F_blockIndependent;
    preferences.frameInfo.blockSizeID = LZ4F_max64KB;
    const std::size_t before = out.size();
    out.resize(before + LZ4F_compressFrameBound(in.size(), &preferences));
    const std::size_t size =
        LZ4F_compressFrame(out.data() + before, out.size() - before, in.data(), in.size(), &preferences);
    CHECK(!LZ4F_isError(size));  // the bound above leaves no other cause than a bug
    out.resize(before + size);
}

void deflate_zstd(std::string_view in, std::string& out) {
    const std::size_t before = out.size();
    out.resize(before + ZSTD_compressBound(in.size()));
    const std::size_t size = ZSTD_compress(out.data() + before, out.size() - before, in.data(), in.size(), zstd_level);
    CHECK(!ZSTD_isError(size));
    out.resize(before + size);
}

bool append_level_one(std::string_view in, std::string& out, std::size_t bytes_max, bool with_checksum) {
    thread_local const std::unique_ptr<ZSTD_CCtx, std::size_t (*)(ZSTD_CCtx*)> context(ZSTD_createCCtx(),
                                                                                       ZSTD_freeCCtx);
    CHECK(context != nullptr);
    (void)ZSTD_CCtx_reset(context.get(), ZSTD_reset_session_only);  // after a frame that did not fit
    (void)ZSTD_CCtx_setParameter(context.get(), ZSTD_c_compressionLevel, 1);
    (void)ZSTD_CCtx_setParameter(context.get(), ZSTD_c_checksumFlag, with_checksum ? 1 : 0);
    const std::size_t before = out.size();
    out.resize(before + bytes_max);
    const std::size_t size = ZSTD_compress2(context.get(), out.data() + before, bytes_max, in.data(), in.size());
    const bool fits = ZSTD_isError(size) == 0;
    out.resize(fits ? before + size : before);
    return fits;
}

}  // namespace

Status deflate(Codec codec, std::string_view in, std::string& out) {
    if (codec == Codec::none)
        out.append(in);
    else if (codec == Codec::lz4)
        deflate_lz4(in, out);
    else if (codec == Codec::zstd)
        deflate_zstd(in, out);
    else
        return make_error(Errc::unsupported, "compression codec ", static_cast<int>(codec));
    return {};
}

void append_zstd_frame(std::string_view in, std::string& out, bool with_checksum) {
    const bool fits = append_level_one(in, out, ZSTD_compressBound(in.size()), with_checksum);
    CHECK(fits);
}

bool append_zstd_frame_within(std::string_view in, std::string& out, std::size_t bytes_max) {
    return append_level_one(in, out, bytes_max, false);
}

void append_zstd_padding(std::size_t bytes, std::string& out) {
    const std::size_t content_bytes = bytes - std::min(bytes, 2 * sizeof(le32));
    WireWriter(out).u32(ZSTD_MAGIC_SKIPPABLE_START);
    WireWriter(out).u32(static_cast<std::uint32_t>(content_bytes));
    out.append(content_bytes, '\0');
}

Status read_zstd_frame(std::string_view frame, std::span<char> out) {
    thread_local const std::unique_ptr<ZSTD_DCtx, std::size_t (*)(ZSTD_DCtx*)> context(ZSTD_createDCtx(),
                                                                                       ZSTD_freeDCtx);
    CHECK(context != nullptr);
    const std::size_t size = ZSTD_decompressDCtx(context.get(), out.data(), out.size(), frame.data(), frame.size());
    if (ZSTD_isError(size)) return make_error(Errc::corrupt, "zstd frame: ", ZSTD_getErrorName(size));
    if (size != out.size()) return Error{Errc::corrupt, "a zstd frame is shorter than expected"};
    return {};
}

std::optional<ZstdFrameSize> zstd_frame_size(std::string_view bytes) {
    const auto inflated = ZSTD_getFrameContentSize(bytes.data(), bytes.size());
    if (inflated == 0 || inflated == ZSTD_CONTENTSIZE_UNKNOWN || inflated == ZSTD_CONTENTSIZE_ERROR)
        return std::nullopt;
    const std::size_t compressed = ZSTD_findFrameCompressedSize(bytes.data(), bytes.size());
    return ZstdFrameSize{ZSTD_isError(compressed) != 0 ? 0 : compressed, static_cast<std::size_t>(inflated)};
}

}  // namespace weir::record

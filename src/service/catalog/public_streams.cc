#include "catalog/public_streams.h"

#include "base/concat.h"
#include "binder/tokens.h"

namespace weir::catalog {

bool grows_without_limit(const record::Stream& stream) {
    const bool refuses_public_keys = stream.is_table() || stream.is_derived || stream.schema.needs_keys();
    return !refuses_public_keys && stream.retain_ms == record::retain_forever_ms && stream.retain_bytes < 0 &&
           stream.retain_min_ms < 0;
}

std::string unlimited_growth_text(std::string_view name) {
    return concat(name, " is kept forever without a MAX or MIN, so strangers can fill the disk. Run ALTER STREAM ",
                  sql::quoted_if_needed(name), " SET MAX 10GB, or give it a MIN or a RETAIN");
}

Status check_public_stream(const record::Stream& next, std::string_view key) {
    if (key.empty() || !grows_without_limit(next)) return {};
    return make_error(Errc::conflict, next.name, " would be kept forever without a MAX or MIN, and the public key ",
                      key, " writes to it, so strangers could fill the disk. Give it a limit such as MAX 10GB, MIN 7d ",
                      "or RETAIN 90d, or remove the key first");
}

}  // namespace weir::catalog

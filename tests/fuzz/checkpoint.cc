// Any bytes as what a checkpoint remembers: a record is read or is corrupt, and what was read says the same when it is
// written again. The first byte picks the record.
#include "durable/checkpoint.h"

#include "durable/group_store.h"
#include "durable/object_store.h"

#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

using namespace weir;

namespace {

void require(bool claim) {
    if (!claim) std::abort();
}

template <typename T>
void check(const T& decoded, const Errc code) {
    if (!decoded) {
        require(decoded.error().code == code && !decoded.error().detail.empty());
        return;
    }
    // Older records lack what came later: the bytes may differ once, and then no more.
    const std::string once = decoded.value().encode();
    const auto again = std::remove_cvref_t<decltype(decoded.value())>::decode(once);
    require(again.has_value() && again.value().encode() == once);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
    for (const std::string_view key : {std::string_view("qname"), std::string_view("kquery\0name", 11)}) {
        const auto object = apply::decode_object(key, bytes);
        require(object ? object.value().first.second == "name" : object.error().code == Errc::corrupt);
    }
    check(apply::GroupRecord::decode(bytes), Errc::corrupt);
    switch (data[0] % 7) {
        case 0:
            check(apply::AppliedRecord::decode(bytes), Errc::corrupt);
            break;
        case 1:
            check(apply::StreamRecord::decode(bytes), Errc::corrupt);
            break;
        case 2:
            check(apply::ViewRecord::decode(bytes), Errc::corrupt);
            break;
        case 3:
            check(apply::CatalogRecord::decode(bytes), Errc::corrupt);
            break;
        case 4:
            check(log::JournalState::decode(bytes), Errc::corrupt);
            break;
        case 5:
            check(log::PartitionState::decode(bytes), Errc::corrupt);
            break;
        case 6: {
            const auto runs = dedup::decode_runs(bytes);
            if (runs) {
                require(dedup::encode_runs(runs.value()) == bytes);
            } else {
                require(runs.error().code == Errc::corrupt);
            }
            break;
        }
    }
    return 0;
}

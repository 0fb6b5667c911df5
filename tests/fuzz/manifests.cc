// Any bytes as a manifest or a manifest list of Iceberg. A list that is read can be written and read again.
#include "adapters/files/manifests.h"

#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    (void)adapters::decode_own_manifest(input);
    (void)adapters::decode_live_files(input);
    if (const auto list = adapters::decode_manifest_list(input)) {
        const auto again = adapters::decode_manifest_list(adapters::encode_manifest_list(list.value()));
        require(again && again.value().size() == list.value().size());
    }
    return 0;
}

// Any bytes as an object of the archive, with a right checksum, and as the content of each kind of object.
#include "archive/objects.h"
#include "base/crc32c.h"
#include "base/wire.h"
#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    std::string object(input);
    WireWriter(object).u32(crc32c(crc32c(0, std::string_view("path")), input));
    (void)archive::unseal("path", object);
    require(!archive::unseal("else", object));
    if (const auto entries = archive::LogObject::decode(std::string(input)))
        (void)entries.value().for_each([](const archive::LogEntry& entry) {
            require(entry.stored.ends_with(entry.payload));
            return Status();
        });
    if (const auto base = archive::Base::decode(input))
        require(archive::Base::decode(base.value().encode()).value().lists_all_pieces() ==
                base.value().lists_all_pieces());
    if (const auto marks = archive::decode_marks(input)) {
        require(archive::decode_marks(archive::encode_marks(marks.value())).value() == marks.value());
        for (const archive::Mark& mark : marks.value())
            require(*mark.kind_name() != 0);
    }
    if (const auto end = archive::End::decode(input)) require(archive::End::decode(end.value().encode()).has_value());
    return 0;
}

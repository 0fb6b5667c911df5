// Any bytes as the two messages of a SCRAM client, with a line feed between them. `$` stands for the server's nonce.
#include "auth/scram.h"

#include "os/clock.h"
#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace weir;
    static os::RealClock clock;
    static obs::Metrics metrics;
    static auth::Authenticator keys({{.name = "user", .scram = auth::make_scram_verifier("pencil").value()}}, metrics,
                                    clock);
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    (void)auth::check_scram_verifier(bytes, {});
    const std::size_t end = bytes.find('\n');
    auth::ScramExchange exchange(os::Hash::sha256, "fuzz", 1);
    auth::Caller caller;
    const Result<std::string> first = exchange.answer(keys, bytes.substr(0, end), caller);
    if (!first || end == std::string_view::npos) return 0;
    std::string last(bytes.substr(end + 1));
    if (const std::size_t at = last.find('$'); at != std::string::npos)
        last.replace(at, 1, first.value().substr(2, first.value().find(',') - 2));
    fuzz::require(!exchange.answer(keys, last, caller) && caller.name.empty());
    return 0;
}

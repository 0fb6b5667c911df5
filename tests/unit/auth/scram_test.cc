#include "auth/scram.h"

#include "base/encodings.h"
#include "os/clock.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::auth {

TEST_CASE("a SCRAM verifier belongs to one key") {
    const std::string verifier = make_scram_verifier("pencil").value();
    CHECK(check_scram_verifier(verifier, os::Sha256().of("pencil")));
    CHECK(!check_scram_verifier(verifier, os::Sha256().of("pen")));
    for (std::size_t size = 0; size < verifier.size(); ++size)
        CHECK(!check_scram_verifier(verifier.substr(0, size), os::Sha256().of("pencil")));
}

TEST_CASE("a malformed SCRAM message is refused, and a wrong proof lets nobody in") {
    os::RealClock clock;
    obs::Metrics metrics;
    ApiKey key{"user", os::Sha256().of("pencil"), Role::admin};
    key.scram = make_scram_verifier("pencil").value();
    Authenticator keys({key}, metrics, clock);
    Caller caller;
    for (const char* first : {"", "n", "n,,", "p=tls-unique,,n=user,r=a", "n,a=other,n=user,r=a", "n,,m=x,n=user,r=a",
                              "n,,n=user", "n,,n=user,r="})
        CHECK(ScramExchange(os::Hash::sha256, "test", 1).answer(keys, first, caller).error().code ==
              Errc::invalid_argument);

    const auto finish = [&](const std::string& before_nonce, const std::string& after_nonce) {
        ScramExchange exchange(os::Hash::sha256, "test", 1);
        const std::string first = exchange.answer(keys, "y,a=user,n=user,r=ours,x=more", caller).value();
        const std::string nonce = first.substr(2, first.find(',') - 2);
        const Errc code = exchange.answer(keys, before_nonce + nonce + after_nonce, caller).error().code;
        CHECK(!exchange.is_done());
        return code;
    };
    const std::string head = "c=" + to_base64("y,a=user,") + ",r=", proof = ",p=" + to_base64(std::string(32, 'x'));
    CHECK(finish(head, proof) == Errc::unauthorised);
    CHECK(finish(head + "ours", proof) == Errc::unauthorised);
    CHECK(finish(head, "x" + proof) == Errc::invalid_argument);
    CHECK(finish("c=biws,r=", proof) == Errc::invalid_argument);
    CHECK(finish(head, ",p=") == Errc::invalid_argument);
    CHECK(finish(head, "") == Errc::invalid_argument);
    CHECK(caller.name.empty());
}

}  // namespace weir::auth

#include "log/history.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::log {

TEST_CASE("history: two leaders of one term are told apart, and a node that is behind is not odd") {
    History behind;
    behind.add(LogIndex(1), Term(1), 100);
    behind.add(LogIndex(2), Term(2), std::nullopt);
    History one = behind, other = behind;
    one.add(LogIndex(3), Term(2), 200);
    other.add(LogIndex(3), Term(2), 300);
    for (History* each : {&one, &other})
        each->add(LogIndex(4), Term(3), 400);
    CHECK((one.differs_from(other) && other.differs_from(one)));
    CHECK_FALSE(
        (behind.differs_from(one) || one.differs_from(behind) || one.differs_from(one) || one.differs_from({})));

    History later = one;
    for (std::uint64_t index = 5; index < 200; index++)
        later.add(LogIndex(index), Term(index), 500);
    CHECK_FALSE(later.differs_from(one));
    std::string bytes;
    WireWriter out(bytes);
    later.encode(out);
    WireReader in(bytes);
    CHECK((bytes.size() < 1'100 && History::decode(in) == later));
}

}  // namespace weir::log

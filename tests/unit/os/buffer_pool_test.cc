#include "os/buffer_pool.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <utility>

using namespace weir;

TEST_CASE("buffer pool: a buffer comes back empty, and a string of another size is not kept") {
    os::BufferPool pool(1000, 1);
    std::string first = pool.take(), second = pool.take();
    CHECK(first.capacity() >= 1000);
    first.assign(900, 'x');
    const void* const block = first.data();
    pool.give_back(std::string(5000, 'x'));
    pool.give_back(std::move(first));
    pool.give_back(std::move(second));  // the pool is full
    pool.trim();                        // the buffer was needed since the start
    const std::string again = pool.take();
    CHECK(again.empty());
    CHECK(static_cast<const void*>(again.data()) == block);
}

// The memory that all doors hold for their clients, by account. Bytes are counted only through a Lease, which returns
// them when it ends, so no error path can leave bytes behind. budget.h says how much each account may have.
//
// The ledger is for any thread, and outlives its leases. A lease has one owner.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace weir::intake {

enum class Account : std::uint8_t {
    bodies,    // being received, decompressed or stored
    large,     // large bodies with their columns, from decoding until the outcome
    buffers,   // headers, pipelined requests, incomplete WebSocket messages, TLS handshakes
    sessions,  // TLS sessions after their handshake
    unsent,    // everything that waits for a client to read it
    answers,   // the part of `unsent` that is responses and not tails
};

class Ledger {
  public:
    std::size_t bytes(Account account) const {
        return accounts_[static_cast<std::size_t>(account)].load(std::memory_order_relaxed);
    }

  private:
    friend class Lease;
    std::array<std::atomic<std::size_t>, static_cast<std::size_t>(Account::answers) + 1> accounts_{};
};

class Lease {
  public:
    Lease() = default;  // of no account: assign one before resize()
    Lease(Ledger& ledger, Account account, std::size_t bytes = 0)
        : total_(&ledger.accounts_[static_cast<std::size_t>(account)]) {
        resize(bytes);
    }
    // Takes the bytes. `other` stays a lease of its account, and can be resized again.
    Lease(Lease&& other) noexcept : total_(other.total_), bytes_(std::exchange(other.bytes_, 0)) {}
    Lease& operator=(Lease&& other) noexcept {
        resize(0);
        total_ = other.total_;
        bytes_ = std::exchange(other.bytes_, 0);
        return *this;
    }
    ~Lease() { resize(0); }

    std::size_t bytes() const { return bytes_; }
    void resize(std::size_t bytes) {
        // Unsigned arithmetic wraps around, so this also subtracts.
        if (bytes != bytes_) total_->fetch_add(bytes - bytes_, std::memory_order_relaxed);
        bytes_ = bytes;
    }
    Lease take() { return {std::move(*this)}; }  // as the move constructor

  private:
    std::atomic<std::size_t>* total_ = nullptr;
    std::size_t bytes_ = 0;
};

}  // namespace weir::intake

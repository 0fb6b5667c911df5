// The catalog of the shard that this node holds.
#pragma once

#include "base/clock.h"
#include "catalog/catalog.h"
#include "definitions/claims.h"
#include "log/entry.h"
#include "os/progress.h"
#include "os/snapshot.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <set>
#include <utility>
#include <vector>

namespace weir::catalog {

// How a shard other than 0 gets names and gives them back (definitions/claims.h). All of these block.
struct Claims {
    std::function<Status(const apply::Claim&)> take;
    std::function<void(const std::vector<apply::Claim>&)> release;  // what it fails to do is made up for later
    // The masks that a name has had (definitions/masked_names.h).
    std::function<Result<std::string>(const std::string& stream)> former_masks = {};
    std::function<Status(const std::string& stream, const std::string& masks)> set_former_masks = {};
};

class LocalCatalog final : public Catalog {
  public:
    // `undeclared`: an event for an unknown name makes its stream.
    explicit LocalCatalog(bool undeclared) : undeclared_(undeclared) {}
    static std::unique_ptr<LocalCatalog> make(bool undeclared) { return std::make_unique<LocalCatalog>(undeclared); }
    // The shard that the catalog proposes to; once, before any statement.
    void attach(shard::Handle& shard) { shard_ = &shard; }
    void set_claims(Claims claims) { claims_ = std::move(claims); }  // the same
    void set_clock(Clock& clock) { clock_ = &clock; }                // the same; it outlives the catalog
    void set_retain_setting(std::optional<std::int64_t> ms) { retain_setting_ms_ = ms; }  // the same
    using FindPublicKey = std::function<std::string(std::string_view stream)>;            // thread-safe
    void set_public_key_finder(FindPublicKey find) {
        find_public_key_ = std::move(find);
    }  // once, before any statement
    // Sets what finds the faults that definitions do not show; once, before any read. It must be thread-safe.
    using FindFaults = std::function<Findings(const CatalogSnapshot&)>;
    void set_fault_finder(FindFaults find) { find_faults_ = std::move(find); }
    // From the apply thread. The first call after a start proposes again what a crash left half done.
    void on_definitions(std::shared_ptr<const apply::Definitions> definitions);
    // The same for statements that were half done at the last call already: another node began them, and may be gone.
    // For one thread.
    void finish_abandoned();

    std::shared_ptr<const CatalogSnapshot> snapshot() const override { return snapshot_.get(); }
    HealthReport::Ptr health() const override;  // the first caller after a change computes it
    shard::Handle& shard_of(const record::Stream&) override { return *shard_; }
    shard::Handle& home() override { return *shard_; }
    std::optional<std::int64_t> retain_setting_ms() const override { return retain_setting_ms_; }
    std::string public_key_of(std::string_view stream) const override {
        return find_public_key_ ? find_public_key_(stream) : std::string();
    }
    Result<Changed> create(const sql::CreateStream& statement) override;
    Result<Changed> create(const sql::CreateView& statement) override;
    Result<Changed> alter(const sql::AlterStream& statement) override;
    Result<Changed> alter(const sql::AlterView& statement) override;
    Result<Changed> rebuild(const sql::RebuildView& statement) override;
    Result<Changed> drop(const sql::DropObject& statement) override;
    Result<Changed> flush(const sql::FlushView& statement) override;
    Result<Changed> change_omissions(const sql::ChangeOmissions& statement) override;
    Result<Changed> put_object(const apply::CatalogKind& kind, std::string_view name, apply::ObjectBody body) override;
    Result<Changed> drop_object(const apply::CatalogKind& kind, std::string_view name) override;
    Result<Changed> undo(const std::string& step, const std::string& key) override;
    Result<record::StreamPtr> ensure_stream(std::string_view name, Undeclared kind) override;

  private:
    using Promise = std::shared_ptr<std::promise<Result<Changed>>>;  // of a statement's answer
    using Next = std::function<void(const Promise&, LogIndex)>;      // goes on once an entry is applied

    static Promise new_promise() { return std::make_shared<Promise::element_type>(); }
    Status may_change() const;
    Result<sql::CreateStream> with_defaults(sql::CreateStream statement) const;
    Status check_public_name(const record::Stream& stream, const std::string& new_name) const;
    Status check_shard(const CatalogSnapshot& present, const sql::CreateStream& statement) const;
    Result<std::uint64_t> claim(apply::Claim wanted, bool is_present, bool is_optional);
    void release_dropped(const CatalogSnapshot& before);
    // These are in masked_names.cc. The first is called before `stream` gives up its name, and the others before
    // a stream takes a free one. `dropped`: the masks that the statement gives up by name.
    Status reserve_masked_name(const record::Stream& stream);
    Result<std::string> reservation_of(const std::string& name) const;
    Result<std::vector<record::Mask>> masks_lost_by(const std::string& name, const std::vector<record::Mask>& masks,
                                                    const std::vector<record::ColumnPath>& dropped = {}) const;
    Result<bool> loses_customers(const std::string& name, const sql::CustomerClause& clause) const;
    Status check_masked_name(const sql::CreateStream& statement) const;
    Status check_masked_name(const record::Stream& stream, const sql::AlterStream& rename) const;
    // For an IF NOT EXISTS that finds `stream`. An event may have created it, before the statement that protects it.
    static Status check_has_protections(const record::Stream& stream, const sql::CreateStream& statement);
    // Waits for propose_step(). `mark`: see mark_for_archive(). Errors: those of its answer.
    Result<Changed> change(const log::Section& section, ObjectId id = {}, const Next& next = {},
                           const std::string& mark = {});
    Result<Changed> replace(const record::Stream& stream, const sql::CreateStream& statement);
    Result<Changed> redefine(const record::Stream& stream, sql::CreateStream next, const sql::Sent& sent,
                             bool ids_from_now = false, const sql::AlterStream::Migration* migration = nullptr);
    Result<Changed> rename(const record::Stream& stream, const sql::AlterStream& statement);
    Result<Changed> rename(const CatalogSnapshot& present, const ViewDefinition& view, sql::CreateView next,
                           const sql::Sent& sent);
    Result<Changed> replace(const ViewDefinition& view, const sql::CreateView& next, const sql::Sent& sent,
                            const std::string& mark = {});
    Result<Changed> set_clauses(const ViewDefinition& view, bool is_protected, const sql::CustomerClause& customers,
                                const sql::Sent& sent);
    Result<Changed> create_object(log::CatalogPut put, ObjectId stream, const sql::Sent& sent,
                                  const std::string& mark = {});
    Result<Changed> set_aside(const std::string& name, ObjectId id, LogIndex moment);
    Status wait_settled(std::string_view name) const;
    bool propose(const log::Section& section, std::function<void(LogIndex, Status)> applied,
                 const std::string& mark = {});
    // One entry of a statement about `id`. Its outcome is the statement's, unless it succeeds and there is a `next`.
    void propose_step(const log::Section& section, const Promise& promise, ObjectId id, const Next& next = {},
                      const std::string& mark = {});
    // The second half of CREATE: the definition from the catalog's entry; taken back where it cannot be applied.
    void define(ObjectId id, const log::CatalogPut& put, ObjectId stream, const sql::Sent& sent,
                const Promise& promise);
    void note_finishing(const std::vector<ObjectId>& ids);
    void finish_drop(ObjectId id);
    // The second half of whatever was dropped or replaced; then `outcome` is told. `dropped`: its own object was.
    void finish_drops(const Promise& promise, Changed outcome, bool dropped);
    void resume(const CatalogSnapshot& present, const std::vector<apply::Definitions::Loose>& halves);
    // Errors: conflict (it was to replace another view, and its build has stopped).
    Status wait_built(ObjectId id, const std::string& name);

    const bool undeclared_;
    std::optional<std::int64_t> retain_setting_ms_;
    FindPublicKey find_public_key_;  // may be empty
    shard::Handle* shard_ = nullptr;
    Clock* clock_ = nullptr;  // null: the real one
    Claims claims_;           // empty: this is shard 0, or the node is alone
    os::Snapshot<CatalogSnapshot> snapshot_{std::make_shared<CatalogSnapshot>()};
    mutable os::Progress changes_;  // of the snapshot
    FindFaults find_faults_;        // may be empty
    mutable os::Snapshot<HealthReport> health_{nullptr};
    std::atomic<bool> resumed_{false};
    // Ids whose catalog entry has been proposed to go. Several threads add to it; one that is lost is proposed twice.
    os::Snapshot<std::set<ObjectId>> finishing_{std::make_shared<std::set<ObjectId>>()};
    std::set<ObjectId> loose_before_;  // at the last finish_abandoned()
};

}  // namespace weir::catalog

#include "http/detail/answer_spool.h"

#include "base/check.h"

#include <algorithm>
#include <utility>

namespace weir::http {

std::unique_ptr<AnswerSpool> AnswerSpool::open(SpoolSpace& space) {
    if (space.budget == nullptr) return nullptr;
    if (++space.count <= answer_spools_max)
        if (Result<os::UnnamedFile> file = os::UnnamedFile::create(space.budget->dir))
            return std::unique_ptr<AnswerSpool>(new AnswerSpool(space, std::move(file).value()));
    --space.count;
    return nullptr;
}

AnswerSpool::AnswerSpool(SpoolSpace& space, os::UnnamedFile file) : space_(space), file_(std::move(file)) {}

AnswerSpool::~AnswerSpool() {
    space_.budget->bytes -= reserved_;
    --space_.count;
}

bool AnswerSpool::grow() {
    constexpr std::uint64_t step = query::spill_step_bytes;
    query::SpillBudget& budget = *space_.budget;
    const Result<std::uint64_t> free = file_.free_bytes();
    if (!free || free.value() < budget.free_bytes_min + step) return false;
    if ((budget.bytes += step) > budget.bytes_max / 2 || !file_.reserve(reserved_, step)) {
        budget.bytes -= step;
        return false;
    }
    budget.bytes_total += step;
    reserved_ += step;
    return true;
}

bool AnswerSpool::add(std::string_view bytes) {
    while (end_ + bytes.size() > reserved_)
        if (!grow()) return false;
    if (!file_.write(end_, bytes)) return false;
    end_ += bytes.size();
    return true;
}

Result<std::string> AnswerSpool::take() {
    CHECK(size() > 0);
    std::string bytes(std::min<std::uint64_t>(size(), spool_piece_bytes), '\0');
    TRY(file_.read(begin_, bytes));
    begin_ += bytes.size();
    if (begin_ == end_) begin_ = end_ = 0;
    return bytes;
}

}  // namespace weir::http

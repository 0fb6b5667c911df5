// Retention by the disk's free space, for streams with MIN. Private to the room.
//
// Owner: the apply thread.
#pragma once

#include "apply/applier.h"

namespace weir::apply {

class Applier::DiskCuts {
  public:
    explicit DiskCuts(Applier& applier) : self_(applier) {}

  private:
    [[maybe_unused]] Applier& self_;
};

}  // namespace weir::apply

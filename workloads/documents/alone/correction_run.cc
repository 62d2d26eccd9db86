// RunCorrections of runs.h. Only a store that shows a document's newest text corrects it, so that
// text must win in the end, whatever else was changed and whatever the hub has lost.
#include <algorithm>
#include <deque>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/store/merge_request.h"
#include "docs-memory/store/sync_reader.h"
#include "sim/cluster/exemptions.h"
#include "workloads/documents/alone/device.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

class CorrectionRun final {
 public:
  explicit CorrectionRun(Turns& turns) : turns_(turns) {}

  void Run() {
    for (const char* name : {"a", "b", "c"}) {
      Device& device = devices_.emplace_back(turns_, wire_, name, token_, "n");
      if (turns_.OneIn(3)) Restrict(device);
      device.Write(is_memory_ ? *CreateIndexOp("c", {{"user", 1}}, {.name = kMemoryScopeIndex})
                              : *SetPolicyOp("c", {.schema = {}, .merge_fields = true}));
    }
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/retention", {{"versions_max", 1000}}));
    backup_ = hub_.Rows();
    turns_.Take(24, {{"change and sync", 8, [this] { ChangeAndSync(); }},
                     {"backup", 1, [this] { backup_ = hub_.Rows(); }},
                     {"restore", 2, [this] { Restore(); }}});
    for (const int i : {0, 1, 2, 0, 1}) Sync(devices_[i]);
    for (Device& device : devices_) CheckTexts(device);
  }

 private:
  // Versions of two lost histories have no order, so there the newest text may lose a conflict,
  // unless it has a date as a memory's does.
  void CheckTexts(Device& device) {
    const Texts shown = device.Read();
    if (!sim::Exempts(shown != texts_ && do_restores_overlap_ && !is_memory_,
                      {"exemption.hub_restored_during_refill"})) {
      turns_.Same(Show(shown), Show(texts_), "texts after all have synced");
      return;
    }
    const ReadStateRef state = device.store().state();
    for (const auto& [id, text] : texts_) {
      const Heads heads = turns_.Must(ReadHeads(turns_.fiber, *state, "c", Value(id)));
      const auto text_of = [](const Head& head) {
        return TextAt(Document::FromBytes(head.document), "text");
      };
      turns_.Expect(std::ranges::count(heads.all, text, text_of) > 0, "a correction is lost", text);
    }
  }

  void Restrict(Device& device) {
    device.sync.scope.filter = {{"mine", true}};
    const Document made = hub_.Granted(
        hub_.Post(token_, "/v1/filters",
                  {{"tenant", "t"}, {"ns", "n"}, {"filter", device.sync.scope.filter}}));
    device.sync.hub.token = hub_.MakeToken({{"filters", Value::Array({TextAt(made, "id")})}});
  }

  void Sync(Device& device) {
    if (turns_.has_failed()) return;
    std::erase(unsynced_, &device);
    turns_.Same(device.Sync(), "", "outcome of a sync");
    turns_.Same(device.CountDeadLetters(), 0U, "number of dead letters");
  }

  void ChangeAndSync() {
    for (int i = 0; i < 3; ++i) Change();
    Sync(turns_.Among(devices_));
  }

  void Change() {
    turns_.fiber.SleepFor(Milliseconds(2));
    const int index = turns_.Below(devices_.size());
    Device& device = devices_[index];
    const int id = turns_.Below(5);
    const std::string value = absl::StrCat("v", ++serial_);
    const Value now = Value::Date(device.store().now_ms());
    Document fields{{"text", value}, {"mine", true}};
    if (is_memory_) fields = With(With(fields, "at", now), "clockAt", now);
    if (texts_.try_emplace(id, value).second) {
      device.Write(ReplaceOp("c", {{"_id", id}}, fields, {.upsert = true}));
      return;
    }
    const bool corrects = device.Read()[id] == texts_[id] && turns_.OneIn(2);
    if (corrects) texts_[id] = value;
    if (!corrects) fields = Document{{absl::StrCat("note", index), value}};
    device.Write(UpdateOp("c", {{"_id", id}}, {{"$set", fields}}, false));
  }

  void Restore() {
    do_restores_overlap_ |= !unsynced_.empty();
    for (Device& device : devices_) unsynced_.push_back(&device);
    hub_.Load(backup_);
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
  }

  Turns& turns_;
  LoneHub hub_{turns_, 5};
  Wire wire_{turns_, hub_};
  const std::string token_ = hub_.MakeToken();
  const bool is_memory_ = turns_.OneIn(2);
  std::deque<Device> devices_;
  AllRows backup_;
  std::vector<Device*> unsynced_;  // since a restore
  bool do_restores_overlap_ = false;
  Texts texts_;
  int serial_ = 0;
};

}  // namespace

void RunCorrections(Turns& turns) { CorrectionRun(turns).Run(); }

}  // namespace lockstep::docs::alone

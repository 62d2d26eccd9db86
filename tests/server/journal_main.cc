// The server of tests/e2e/any_service.py. GET /text reads the journal, and /text?add=X appends.
#include "framework/recovery/restored_groups.h"
#include "lockstep/serve.h"
#include "tests/server/journal.h"

namespace lockstep::server {
namespace {

void AddTextPage(edge::HttpRegistry& pages, replica::GroupClient& client, runtime::Environment&) {
  pages.AddGet("/text", [&client](Fiber& fiber, const edge::HttpRequest& request) {
    const MonoTime deadline = fiber.now() + Seconds(20);
    const auto added = request.Parameter("add").value();
    const auto text = added
                          ? client.Propose(fiber, *added, deadline)
                          : client.Query(fiber, "", replica::Consistency::kLinearizable, deadline);
    return edge::PlainText(text.ok() ? 200 : 503, text.value_or(text.status().ToString()));
  });
}

absl::Status OverwriteText(Fiber& fiber, replica::RestoredGroups& groups) {
  auto transaction = groups.Rows(GroupId(1)).Begin();
  transaction->Put(machine::Column::kPrimary, "text", "hooked");
  return replica::CommitWaiting(fiber, groups.Rows(GroupId(1)), std::move(transaction));
}

struct JournalWithRange final : NodeService {
  std::string name() const override { return journal.name(); }
  void Configure(replica::NodeOptions& options) const override { journal.Configure(options); }
  std::vector<Setting> DeclareSettings() const override {
    return {{"percent", &percent, "A number that nothing reads", Setting::Between(1, 100)}};
  }

  Journal journal;
  mutable int64_t percent = 50;
};

}  // namespace
}  // namespace lockstep::server

int main(int argc, char** argv) {
  lockstep::server::JournalWithRange service;
  lockstep::server::Journal& journal = service.journal;
  bool has_hook = false;
  std::string notes;
  journal.adjust = [&](lockstep::replica::NodeOptions& options) {
    options.add_pages = lockstep::server::AddTextPage;
    if (has_hook) options.backup.finish_restore = lockstep::server::OverwriteText;
  };
  return lockstep::Serve(argc, argv, service,
                         {.flags = {{"machine-version", &journal.version, "The highest one"},
                                    {"notes", &notes, "A file that nothing reads"},
                                    {"restore-hook", &has_hook, "A restore overwrites the text"}}});
}

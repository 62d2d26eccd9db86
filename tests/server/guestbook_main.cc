// The server of tests/e2e/modules.py: modules as a user writes them, with public headers alone.
#include <ctime>

#include "lockstep/module.h"
#include "lockstep/serve.h"

namespace lockstep {
namespace {

constexpr GroupId kStartsGroup{2};
constexpr Duration kGuestTimeout = Seconds(30);

// Each command is appended to one text.
class BookMachine final : public machine::StateMachine {
 public:
  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    absl::StatusOr<std::string> text = Query(fiber, "", context.store());
    if (text.ok()) context.store().Put(machine::Column::kPrimary, "text", text->append(command));
    return text;
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view,
                                    const machine::StoreView& view) override {
    const auto text = view.Get(fiber, machine::Column::kPrimary, "text");
    if (!text.ok()) return text.status();
    return text->value_or("");
  }
  absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
  absl::Status CheckInvariants(Fiber&, const machine::StoreView&) override {
    return absl::OkStatus();
  }
};

// Answers the requests that have the header, and passes on the others.
class HeaderRoute final : public edge::HttpHandler {
 public:
  HeaderRoute(std::string header, int status, edge::HttpHandler& next)
      : header_(std::move(header)), status_(status), next_(next) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    if (request.headers.Find(header_)) return edge::PlainText(status_, header_);
    return next_.Handle(fiber, request);
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return next_.Refuse(refusal);
  }

 private:
  const std::string header_;
  const int status_;
  edge::HttpHandler& next_;
};

// Refuses the calls and requests that have the header.
class Doorman final : public Module {
 public:
  Doorman(const ModuleHost&, std::string header) : header_(std::move(header)) {}

  void GuardMethods(edge::GrpcRegistry& methods) override {
    methods.AddGuard("/guest.Book/", [this](Fiber&, const edge::GrpcRequest& call) {
      if (!call.metadata.Find(header_)) return edge::GrpcStatus();
      return edge::GrpcStatus(edge::GrpcCode::kPermissionDenied, header_);
    });
  }
  std::unique_ptr<edge::HttpHandler> GuardHttp(edge::HttpHandler& next) override {
    return std::make_unique<HeaderRoute>(header_, 403, next);
  }

 private:
  const std::string header_;
};

// The book is closed while its text ends with "!".
class Book final : public Module {
 public:
  explicit Book(const ModuleHost& host) : group_(host.group), starts_(group_.Of(kStartsGroup)) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddReadyCheck("open", [this](Fiber& fiber) { return CheckOpen(fiber); });
    checks.AddConditions([this](Fiber& fiber, std::vector<lockstep::Condition>& found) {
      const absl::Status open = CheckOpen(fiber);
      if (open.ok()) return;
      found.push_back({.check = "book_closed",
                       .problem = std::string(open.message()),
                       .repair = {{"Open it again."}}});
    });
    checks.AddAlarms([this](Fiber& fiber) {
      return std::vector<std::string>(CheckOpen(fiber).ok() ? 0 : 1, "CLOSED");
    });
  }
  void AddPages(edge::HttpRegistry& pages) override {
    pages.AddGet("/book", std::bind_front(Show, group_));
    pages.AddGet("/page", [](Fiber&, const edge::HttpRequest& request) {
      return edge::PlainText(std::stoi(request.body), "");
    });
    pages.AddGet("/compute", [](Fiber&, const edge::HttpRequest&) {
      for (const std::clock_t end = std::clock() + CLOCKS_PER_SEC * 3 / 2; std::clock() < end;) {
      }
      return edge::PlainText(200, "");
    });
    pages.AddGet("/starts", std::bind_front(Show, starts_));
  }
  void AddMethods(edge::GrpcRegistry& methods) override {
    methods.AddUnary("/guest.Book/Page",
                     [](Fiber&, const edge::GrpcRequest& call, std::string* response) {
                       *response = std::to_string(std::stoi(std::string(call.message)));
                       return edge::GrpcStatus();
                     });
    methods.AddUnary("/guest.Book/Sign",
                     [this](Fiber& fiber, const edge::GrpcRequest& call, std::string* response) {
                       ++signatures_;
                       const auto text = group_.Propose(fiber, std::string(call.message),
                                                        fiber.now() + kGuestTimeout);
                       *response = text.value_or("");
                       return edge::GrpcStatus::Of(text.status());
                     });
  }
  std::unique_ptr<edge::HttpHandler> ServeHttp(edge::HttpHandler& next,
                                               edge::GrpcServer*) override {
    return std::make_unique<HeaderRoute>("greeting", 200, next);
  }
  void Spawn(fiber::Scope& work) override {
    work.Spawn("book.start", [this](Fiber& fiber) {
      while (!starts_.Propose(fiber, "s", kNoDeadline).ok()) fiber.SleepFor(Milliseconds(50));
    });
  }
  void WriteMetrics(Fiber&, edge::MetricText& text) override {
    text.Counter("book_signatures_total", "Calls of Sign", signatures_);
  }
  absl::StatusOr<int64_t> PrepareBackup(Fiber& fiber, MonoTime) override {
    if (absl::Status open = CheckOpen(fiber); !open.ok()) return open;
    return 0;
  }

 private:
  static edge::HttpResponse Show(const Group& group, Fiber& fiber, const edge::HttpRequest&) {
    const auto text = group.Query(fiber, "", fiber.now() + kGuestTimeout);
    return edge::PlainText(text.ok() ? 200 : 503, text.value_or(""));
  }
  absl::Status CheckOpen(Fiber& fiber) const {
    const auto text = group_.QueryLocally(fiber, "", fiber.now() + kGuestTimeout);
    return text.value_or("").ends_with('!') ? absl::UnavailableError("the book is closed")
                                            : absl::OkStatus();
  }

  const Group group_;
  const Group starts_;
  uint64_t signatures_ = 0;
};

absl::Status BeginNewBook(Fiber&, const RestoredState& state) {
  state.rows.Put(machine::Column::kPrimary, "text", "restored");
  return absl::OkStatus();
}

struct Guestbook final : NodeService {
  std::string name() const override { return "guestbook"; }
  void Configure(replica::NodeOptions& node) const override {
    const auto make_machine = [] { return std::make_unique<BookMachine>(); };
    AddModule<Doorman>(node, "early");
    AddModule(node, {.start = [](const ModuleHost& host) { host.Start<Book>(); },
                     .make_machine = make_machine,
                     .groups = {{kStartsGroup, make_machine}},
                     .finish_restore = BeginNewBook});
    AddModule<Doorman>(node, "late");
  }
};

}  // namespace
}  // namespace lockstep

int main(int argc, char** argv) { return lockstep::Serve(argc, argv, lockstep::Guestbook()); }

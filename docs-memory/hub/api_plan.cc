// Turns POST /v1/put, /update and /delete into a HubCommit.
#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/hub/api_queries.h"
#include "docs-memory/hub/api_scan.h"
#include "docs-memory/hub/hub_commit.h"
#include "docs-memory/hub/hub_read.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/update/update.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"

namespace lockstep::docs {
namespace {

constexpr int kUpsertIdsTried = 64;

class WritePlanner final {
 public:
  WritePlanner(const machine::StoreView& view, const ApiContext& context, const ApiRequest& request,
               HubCommit& commit)
      : context_(context),
        request_(request),
        commit_(commit),
        source_{view, ScopeOf(request.tenant, request.space), context.now_ms, work_} {}

  absl::Status Run(Fiber& fiber) {
    RETURN_IF_ERROR(CheckCommitAccess(context_.claims, commit_));
    Pace(fiber, work_);
    if (request_.verb == ApiVerb::kPut) return PlanPut();
    if (request_.verb == ApiVerb::kUpdate) {
      ASSIGN_OR_RETURN(update_, Update::Parse(request_.update.view(), request_.array_filters));
    }
    ASSIGN_OR_RETURN(HubScan scan, HubScan::Open(source_, request_.collection, request_.filter));
    RETURN_IF_ERROR(PlanMatches(fiber, scan));
    if (!commit_.edits.empty()) return absl::OkStatus();
    if (!request_.options.expect_rev.value_or(Revision()).none())
      return ApiError("E_REV_MISMATCH", "no document matches the filter: read it again");
    return request_.is_upsert ? PlanUpsert(fiber, scan.filter()) : absl::OkStatus();
  }

 private:
  absl::Status PlanPut() {
    std::set<std::string> ids;
    for (const Document& document : request_.documents) {
      if (IsUpdate(document))
        return ApiError("E_UPDATE", "the document has update operators: send them to /v1/update");
      RETURN_IF_ERROR(AddPut(document.Find("_id") ? document : Named(document, NewId()), {}));
      const Value& id = commit_.edits.back().id;
      if (!ids.insert(KeyOf(id)).second)
        return Error(ErrorCode::kDuplicateId, "_id", ToText(id), "is twice in this request");
    }
    return absl::OkStatus();
  }

  absl::Status PlanMatches(Fiber& fiber, HubScan& scan) {
    do {
      ASSIGN_OR_RETURN(const auto match, scan.Next(fiber));
      if (!match) break;
      commit_.has_more = request_.limit != 0 && commit_.edits.size() == request_.limit;
      if (commit_.has_more) break;
      RETURN_IF_ERROR(PlanMatch(*match, scan.filter()));
    } while (request_.is_multi);
    return absl::OkStatus();
  }

  absl::Status PlanMatch(const ScanMatch& match, const Filter& filter) {
    const Revision seen = match.heads.winner()->rev;
    if (!update_) return Add({*match.document.Find("_id"), std::nullopt, seen});
    RETURN_IF_ERROR(work_.Charge(request_.update.bytes().size()));
    ASSIGN_OR_RETURN(const Document changed,
                     update_->Apply(match.document, {context_.now_ms, false, &filter}));
    return AddPut(changed, seen);
  }

  absl::Status PlanUpsert(Fiber& fiber, const Filter& filter) {
    ASSIGN_OR_RETURN(const Document seed, UpsertSeed(filter));
    ASSIGN_OR_RETURN(const Document document, update_->Apply(seed, {context_.now_ms, true}));
    const auto id = document.Find("_id");
    if (!id) {
      ASSIGN_OR_RETURN(const Value derived, UpsertId(fiber));
      return AddPut(Named(document, derived), Revision());
    }
    ASSIGN_OR_RETURN(const Heads heads, HeadsOf(fiber, *id));
    if (LiveHead(heads, context_.now_ms) == nullptr) return AddPut(document, Revision());
    return Error(ErrorCode::kDuplicateId, "_id", ToText(*id),
                 "this document exists, but does not match the filter");
  }

  // Concurrent upserts with the same filter choose the same id, so only one of them inserts.
  absl::StatusOr<Value> UpsertId(Fiber& fiber) const {
    std::string hash = request_.filter.bytes();
    for (int i = 0; i < kUpsertIdsTried; ++i) {
      hash = edge::Sha256(hash);
      Value id(absl::BytesToHexString(hash.substr(0, 16)));
      ASSIGN_OR_RETURN(const Heads heads, HeadsOf(fiber, id));
      if (heads.all.empty()) return id;
    }
    return NewId();
  }

  absl::StatusOr<Heads> HeadsOf(Fiber& fiber, ValueRef id) const {
    return ReadHubHeads(fiber, source_.view, source_.scope, request_.collection, id);
  }

  // A string, which plain JSON carries. Ids sort by time, then by position in the request.
  Value NewId() const {
    return absl::StrCat(absl::Hex(context_.now_ms, absl::kZeroPad12), HexOf(context_.salt),
                        absl::Hex(commit_.edits.size(), absl::kZeroPad4));
  }

  static Document Named(const Document& document, const Value& id) {
    std::string bytes;
    Writer writer(bytes);
    writer.Append("_id", id);
    ElementReader reader(document.view());
    for (Element element; reader.Next(&element);) writer.Append(element);
    writer.Finish();
    return Document::FromBytes(std::move(bytes));
  }

  absl::Status AddPut(const Document& document, std::optional<Revision> seen) {
    RETURN_IF_ERROR(work_.ChargeBytes(document.bytes().size()));
    ASSIGN_OR_RETURN(
        Document portable,
        Canonicalize(Document::FromBytes(ToPortable(document.bytes())), kPortableRules));
    const Value id = portable.Find("_id").value_or(ValueRef());
    RETURN_IF_ERROR(CheckId(id));
    bytes_ += portable.bytes().size();
    return Add({id, std::move(portable), seen});
  }

  absl::Status Add(CommitEdit edit) {
    commit_.edits.push_back(std::move(edit));
    if (commit_.edits.size() <= kApiDocumentsMax && bytes_ <= kApiBytesMax) return absl::OkStatus();
    const char* const advice = request_.verb == ApiVerb::kPut
                                   ? "send fewer documents"
                                   : "narrow the filter, or set 'limit' and repeat while 'more'";
    return ApiError("E_TOO_LARGE", absl::StrCat("one write changes at most ", kApiDocumentsMax,
                                                " documents and 4 MiB: ", advice));
  }

  const ApiContext& context_;
  const ApiRequest& request_;
  HubCommit& commit_;
  WorkBudget work_{UINT64_MAX};
  const HubScan::Source source_;
  std::optional<Update> update_;
  size_t bytes_ = 0;
};

}  // namespace

absl::StatusOr<Document> PlanApiWrite(Fiber& fiber, const machine::StoreView& view,
                                      const ApiContext& context, const ApiRequest& request) {
  HubCommit commit;
  commit.action = NameOf(request.verb);
  commit.tenant = request.tenant;
  commit.space = request.space;
  commit.collection = request.collection;
  commit.request_id = request.request_id;
  commit.fingerprint = request.fingerprint;
  commit.options = request.options;
  absl::Status planned = WritePlanner(view, context, request, commit).Run(fiber);
  if (!planned.ok()) {
    if (!IsApiError(planned)) return planned;
    commit.error = ClientMessage(planned);
    commit.edits.clear();
  }
  return Encode(commit);
}

}  // namespace lockstep::docs

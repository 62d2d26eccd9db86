// Backups, encrypted files and keys: each is read back faithfully, or refused if it is damaged.
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "framework/backups/sealed_snapshot.h"
#include "framework/backups/transfer.h"
#include "framework/base/bytes.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/encryption/key_file.h"
#include "workloads/components/storage/memory_target.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class BackupFilesTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = BackupFilesTrial;
    Steps(120, {&Self::Seal, &Self::WriteBackup, &Self::WriteBackup, &Self::ParseKeys,
                &Self::WrapKeys, &Self::ForgeRecord});
  }

 private:
  static constexpr size_t kChunkBytes = 65'536;

  crypto::SecretKey NewKey() { return crypto::SecretKey(Bytes(crypto::kKeyBytes)); }
  std::shared_ptr<runtime::ByteSource> File() { return target_->Open(fiber_, "file").value(); }

  void Damage() {
    std::string& bytes = state_.files.at("file");
    const size_t at = Below(OneIn(2) ? std::min<size_t>(80, bytes.size()) : bytes.size());
    const size_t second_chunk = 56 + kChunkBytes + crypto::kTagBytes;
    const uint64_t how = Below(4);
    Given(Text("damage ", how, " at ", at, " of ", bytes.size()));
    if (how == 0) bytes[at] = static_cast<char>(bytes[at] ^ (1 << Below(8)));
    if (how == 1) bytes.resize(at);
    if (how == 2) bytes += '\0';
    if (how == 3)
      bytes.resize(bytes.size() > second_chunk ? second_chunk + Below(2) : bytes.size() - 24);
  }

  absl::StatusOr<std::string> ReadPlain(const backups::Key& key) {
    ASSIGN_OR_RETURN(const auto source, backups::Decrypt(fiber_, File(), "file", key));
    std::string bytes(source->size(), '\0');
    const size_t middle = UpTo(bytes.size());
    RETURN_IF_ERROR(source->Read(fiber_, middle, absl::MakeSpan(bytes).subspan(middle)));
    RETURN_IF_ERROR(source->Read(fiber_, 0, absl::MakeSpan(bytes).first(middle)));
    return bytes;
  }

  void Seal() {
    const backups::Key key = NewKey();
    const std::string plain = Bytes(Pick<size_t>(
        {0, 1, 100, kChunkBytes - 1, kChunkBytes, kChunkBytes + 1, 2 * kChunkBytes + 5}));
    const auto store = [&] {
      Ok("storing a file", backups::Store(fiber_, *target_, "file", key, environment_.random,
                                          [&](Fiber& own, const replica::BackupOutput& output) {
                                            const size_t middle = UpTo(plain.size());
                                            RETURN_IF_ERROR(output(own, plain.substr(0, middle)));
                                            return output(own, plain.substr(middle));
                                          }));
      return state_.files.at("file").substr(56);
    };
    const std::string first = store();
    Expect("each file has a key of its own", first != store());
    Expect("an encrypted file is read back", Ok("decrypting", ReadPlain(key)) == plain);
    HasCode("a wrong key", ReadPlain(OneIn(2) ? backups::Key() : NewKey()).status(),
            absl::StatusCode::kFailedPrecondition);
    Damage();
    Expect("a damaged encrypted file is refused", !ReadPlain(key).ok());
  }

  static std::string Describe(const replica::BackupManifest& manifest,
                              const std::vector<replica::BackupChunk>& chunks) {
    std::string text =
        Text(manifest.id, manifest.service, manifest.cluster.value(), " ", manifest.node.value(),
             " ", manifest.shards, " ", manifest.created, manifest.is_offline, manifest.timestamp,
             " ", manifest.public_cluster.value_or(manifest.cluster).value());
    for (const replica::BackupGroup& group : manifest.groups)
      text += Text(" ", group.id.value(),
                   group.hosted ? Text(group.hosted->spec, group.hosted->voters.size()) : "");
    for (const replica::BackupChunk& chunk : chunks) {
      for (const wire::SnapshotRow& row : chunk.rows)
        text += Text(chunk.group.value(), int{row.column}, row.key, "=", row.value);
      for (const raft::Entry& entry : chunk.entries)
        text += Text(" ", entry.index.value(), " ", entry.term.value(), " ", entry.timestamp_ns);
    }
    return text;
  }

  void DrawBackup() {
    manifest_ = {Below(100),
                 Word(),
                 ClusterId(5),
                 NodeId(1),
                 Pick({1U, 1024U}),
                 {Between(0, 1000)},
                 OneIn(2),
                 Between(0, 1000),
                 replica::InitialList({{NodeId(1), "n1", {"n1:1"}, {}, false, {}}}),
                 {},
                 ClusterId(5 + Below(2))};
    chunks_.clear();
    for (const GroupId id : {GroupId(1), GroupId(2)}) {
      manifest_.groups.push_back({id, {}});
      if (OneIn(2)) manifest_.groups.back().hosted = {id, {NodeId(1)}, Word()};
      chunks_.push_back(
          {id, {{static_cast<uint8_t>(Below(4)), Word(), Bytes(OneIn(60) ? 600'000 : 20)}}});
      chunks_.push_back({id});
      for (const uint64_t index : {1, 2}) {
        raft::Entry& entry = chunks_.back().entries.emplace_back();
        entry.index = raft::Index(index);
        entry.term = raft::Term(Below(9));
        entry.timestamp_ns = Between(0, 1000);
      }
    }
  }

  // The checksums will be right.
  void BreakRule() {
    const uint64_t rule = Below(8);
    Given(Text("rule ", rule));
    if (rule == 0) manifest_.shards = Pick({0U, 1025U});
    if (rule == 1) manifest_.groups.push_back(manifest_.groups.front());
    if (rule == 2) manifest_.groups.push_back({GroupId(uint64_t{1} << 31), replica::HostedGroup()});
    if (rule == 3) std::swap(chunks_[0], chunks_[1]);
    if (rule == 4) std::swap(chunks_[1], chunks_[2]);
    if (rule == 5) chunks_[0].rows[0].column = 4;
    if (rule == 6) chunks_[1].entries[1].index = raft::Index(Pick({1, 3}));
    if (rule == 7) chunks_[3].group = GroupId(3);
  }

  absl::StatusOr<std::string> ReadBack() {
    uint64_t left = 1;
    ASSIGN_OR_RETURN(auto reader, backups::ReadBackup(
                                      fiber_, File(), "file", {},
                                      [&](uint64_t done, uint64_t total) { left = total - done; }));
    for (std::vector<replica::BackupChunk> chunks;;) {
      ASSIGN_OR_RETURN(const auto chunk, reader.Next(fiber_));
      if (chunk) {
        chunks.push_back(*chunk);
        continue;
      }
      const replica::BackupGroupSummary& last = reader.summaries().back();
      return Text(Describe(reader.manifest(), chunks), " ", left, last.rows, last.entries,
                  last.last_index.value(), last.last_time.ns);
    }
  }

  void WriteBackup() {
    DrawBackup();
    const bool is_valid = !OneIn(3);
    if (!is_valid) BreakRule();
    Ok("storing a backup",
       backups::Store(fiber_, *target_, "file", {}, environment_.random,
                      [&](Fiber& own, const replica::BackupOutput& output) {
                        replica::BackupWriter writer(output);
                        RETURN_IF_ERROR(writer.Begin(own, manifest_));
                        for (const replica::BackupChunk& chunk : chunks_)
                          RETURN_IF_ERROR(writer.Add(own, replica::EncodeBackupChunk(chunk)));
                        return writer.Finish(own);
                      }));
    if (!is_valid)
      return HasCode("a malformed backup", ReadBack().status(), absl::StatusCode::kDataLoss);
    Equal("a backup's content", Ok("reading a backup", ReadBack()),
          Text(Describe(manifest_, chunks_), " 0122", chunks_[3].entries[1].timestamp_ns));
    Contains("the error for a needless key", Text(ReadPlain(NewKey()).status()),
             "is not encrypted");
    Damage();
    Expect("a damaged backup is refused", !ReadBack().ok());
  }

  // The checksums are right, as in a file of a newer program.
  void ForgeRecord() {
    DrawBackup();
    std::string bytes;
    const auto append = [&bytes](Fiber&, std::string_view more) {
      bytes += more;
      return absl::OkStatus();
    };
    Ok("a manifest", replica::BackupWriter(append).Begin(fiber_, manifest_));
    std::string manifest = bytes.substr(8 + 24);
    std::string chunk = replica::EncodeBackupChunk(chunks_[0]);
    const uint64_t flaw = Below(7);
    Given(Text("flaw ", flaw));
    if (flaw == 0) manifest[0] = 3;
    if (flaw == 1) manifest += 'x';
    if (flaw == 2) manifest.resize(20);
    if (flaw == 3) chunk += 'x';
    bytes.resize(8);
    if (flaw == 4) {
      const std::string fields = base::BigEndian64(uint64_t{1} << 40) + base::BigEndian64(0);
      bytes += fields + base::BigEndian64(base::Checksum64(fields));
    }
    replica::BackupWriter writer(append);
    for (const std::string& body : {manifest, chunk}) Ok("a record", writer.Add(fiber_, body));
    Ok("the end", writer.Finish(fiber_));
    state_.files["file"] = bytes;
    using enum absl::StatusCode;
    HasCode("a forged backup", ReadBack().status(),
            flaw == 0  ? kFailedPrecondition
            : flaw < 5 ? kDataLoss
                       : kOk);

    const backups::Key key = NewKey();
    Ok("storing a file", backups::Store(fiber_, *target_, "file", key, environment_.random,
                                        [](Fiber&, const auto&) { return absl::OkStatus(); }));
    std::string& sealed = state_.files["file"];
    ++sealed[Pick<size_t>({8, 12})];  // the version, or the size of a chunk
    const uint64_t sum = base::Checksum64(sealed.substr(0, 48));
    sealed.replace(48, sizeof(sum), reinterpret_cast<const char*>(&sum), sizeof(sum));
    Contains("a newer encrypted file", Text(ReadPlain(key).status()), "newer program");
  }

  void ParseKeys() {
    const std::string key = "\xff" + Bytes(crypto::kKeyBytes - 1);
    for (const std::string& text :
         {key, absl::BytesToHexString(key) + "\n", " " + absl::Base64Escape(key)}) {
      Equal("a parsed key", Ok("a key", backups::ParseSnapshotKey(text)).bytes(), key);
      Expect("a malformed key is refused",
             !backups::ParseSnapshotKey(text.substr(5)).ok() &&
                 !backups::ParseSnapshotKey(std::string(64, 'g')).ok());
    }
    std::string plain;
    Expect("less than a tag does not open",
           !crypto::AesGcm(NewKey()).Open(0, "", key.substr(17), &plain));
    for (const crypto::ScryptCost cost : {crypto::ScryptCost{2, 32, 16}, {1 << 22, 1, 1}})
      Expect("a cost is sane", crypto::IsSane(cost));
    for (const crypto::ScryptCost cost : {crypto::ScryptCost{1, 1, 1},
                                          {6, 1, 1},
                                          {uint64_t{1} << 60, 1, 1},
                                          {2, 0, 1},
                                          {2, 33, 1},
                                          {2, 1, 0},
                                          {2, 1, 17},
                                          {1 << 22, 2, 1}})
      Expect("a cost is refused", !crypto::IsSane(cost));
  }

  void WrapKeys() {
    const crypto::SecretKey master = NewKey();
    encryption::KeyFile file{OneIn(2), {}};
    for (uint64_t left = file.is_converting ? 1 + Below(3) : 1; left > 0; --left)
      file.keys.push_back(encryption::NewDataKey(master, file, environment_.random));
    Expect("only its master key unwraps a data key",
           encryption::Unwrap(file.keys[0], master) && !encryption::Unwrap(file.keys[0], NewKey()));
    const std::string body = encryption::EncodeKeyFile(file);
    Expect("a key file is read back", Ok("a key file", encryption::DecodeKeyFile(body)) == file);
    const std::string key = body.substr(body.rfind(' '));
    const std::string secrets = key.substr(key.find(':'));
    const std::string bad =
        PickText({"keys", "x" + body, "keys x", "keys 1 converting", "keys 1 other" + key,
                  body + key, body + ":", body + "0", body.substr(0, body.size() - 1) + "g",
                  "keys 1 settled 0" + secrets, "keys 1 settled x" + secrets,
                  "keys 1 settled 1:0" + secrets.substr(1)});
    Given(bad);
    HasCode("a malformed key file", encryption::DecodeKeyFile(bad).status(),
            absl::StatusCode::kDataLoss);
    HasCode("a newer key file", encryption::DecodeKeyFile("keys 2").status(),
            absl::StatusCode::kFailedPrecondition);
  }

  TargetFiles state_;
  const std::unique_ptr<backups::Target> target_ = MakeMemoryTarget(state_);
  replica::BackupManifest manifest_;
  std::vector<replica::BackupChunk> chunks_;
};

}  // namespace

void TryBackupFiles(const Setup& setup) { BackupFilesTrial(setup).Run(); }

}  // namespace lockstep::components

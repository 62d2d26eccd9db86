// For a state machine whose queries differ in their bytes when a client repeats a call.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_QUERY_IDENTITY_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_QUERY_IDENTITY_H_

#include <string_view>

namespace lockstep::machine {

class QueryIdentity {
 public:
  virtual ~QueryIdentity() = default;
  // The part of the request by which a replica recognizes a query that has crashed it.
  virtual std::string_view IdentityOfQuery(std::string_view request) const = 0;
  // Whether it tries a migration. A process that ends inside is blamed on it at once, because the
  // operator's command would go on to end each next leader.
  virtual bool IsTrial(std::string_view request) const = 0;
};

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_QUERY_IDENTITY_H_

@0xd2ec447acb9c6be9;

struct Shape {
  sides @0 :UInt32;
  name @1 :Text;
  parts @2 :List(Shape);
}
struct Blob {
  size @0 :UInt32;
  bytes @1 :Data;
}

# A ticket, and later versions of it.
struct Ticket {
  cents @0 :UInt32 = 10;
  seat @1 :UInt32;
  tier @2 :Tier;
  enum Tier { low @0; high @1; }
}
struct LongerTicket {
  union {
    cents @0 :UInt32 = 10;
    voucher @3 :Text;
  }
  seat @1 :UInt32;
  tier @2 :Tier;
  enum Tier { basic @0; high @1; top @2; }
}
struct DearerTicket {
  cents @0 :UInt32 = 20;
}
struct TicketWithUnion {
  union {
    cents @0 :UInt32 = 10;
    seat @1 :UInt32;
  }
}
struct TicketWithMiddleTier {
  cents @0 :UInt32 = 10;
  seat @1 :UInt32;
  tier @2 :Tier;
  enum Tier { low @0; middle @1; high @2; }
}

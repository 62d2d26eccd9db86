@0xc4a1f0d97b3e5a21;

struct SampleTree {
  number @0 :UInt32;
  label :group {
    text @2 :Text;
  }
  children @1 :List(SampleTree);
  kind @3 :Kind;

  enum Kind {
    oak @0;
    pine @1;
  }
}

struct SampleCoins {
  cash @0 :UInt32;
  card @1 :UInt32;
}

struct SampleCoinsInUnion {
  union {
    cash @0 :UInt32;
    card @1 :UInt32;
  }
}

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

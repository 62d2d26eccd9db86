"""The documents that every case starts from."""

from datetime import datetime


def item(sku, qty, price):
    return {"sku": sku, "qty": qty, "price": price}


COLLECTIONS = {
    "users": [
        {"_id": 1, "name": "Ann", "age": 31, "score": 88.5, "active": True, "email": "ann@example.com", "tags": ["admin", "dev"],
         "address": {"city": "Oslo", "zip": "0150"}, "joined": datetime(2022, 3, 1, 9, 30)},
        {"_id": 2, "name": "Bob", "age": 25, "score": 61.25, "active": True, "email": "bob@example.org", "tags": ["dev"],
         "address": {"city": "Bern", "zip": "CH-3000"}, "joined": datetime(2023, 7, 15), "boss": 1},
        {"_id": 3, "name": "Zoë", "age": 45, "score": 40, "active": False, "email": None, "tags": [],
         "address": {"city": "Oslo"}, "joined": datetime(2023, 12, 31, 23, 59, 59), "boss": 2},
        {"_id": 4, "name": "adam", "age": 31, "score": 95.0, "active": True, "tags": ["ops", "dev", "qa"],
         "joined": datetime(2024, 2, 29, 12), "boss": 1},
        {"_id": 5, "name": "Eve", "score": 72, "active": False, "email": "eve@example.com", "joined": datetime(2021, 1, 3)},
    ],
    # The second to fourth are near changes of daylight saving time.
    "orders": [
        {"_id": 1, "user": 1, "status": "paid", "total": 25.5, "at": datetime(2024, 1, 31, 23, 30),
         "items": [item("a", 2, 10), item("b", 1, 5.5)]},
        {"_id": 2, "user": 2, "status": "open", "total": 11, "at": datetime(2024, 3, 30, 1, 30), "items": [item("b", 2, 5.5)]},
        {"_id": 3, "user": 1, "status": "paid", "total": 130, "at": datetime(2024, 3, 31, 12, 0, 1, 250000),
         "items": [item("a", 3, 10), item("c", 1, 100)]},
        {"_id": 4, "user": 3, "status": "paid", "total": 10, "at": datetime(2024, 10, 27, 1, 30), "items": [item("a", 1, 10)]},
        {"_id": 5, "user": 4, "status": "void", "total": 0, "at": datetime(2024, 12, 30, 8), "items": []},
    ],
    "posts": [
        {"_id": 1, "title": "Morning", "body": "Green tea or coffee after running", "votes": [5, 1, 4]},
        {"_id": 2, "title": "Beans", "body": "Coffee, more coffee", "votes": [2, 8]},
        {"_id": 3, "title": "Coffee shops", "body": "The café sells black tea", "votes": []},
    ],
    "empty": [],
}

package geminga.clients;

import org.apache.pulsar.client.api.Schema;

/** A service's class in three versions: the second adds an optional field, the third changes a field's type. */
public final class Orders {
    static final Schema<Order> V1 = Schema.AVRO(Order.class);
    static final Schema<WithNote> V2 = Schema.AVRO(WithNote.class);
    static final Schema<Incompatible> INCOMPATIBLE = Schema.AVRO(Incompatible.class);

    public static class Order {
        public String item;
    }

    public static class WithNote {
        public String item;
        public String note;
    }

    public static class Incompatible {
        public int item;
    }

    private Orders() {}

    static Order v1(String item) {
        Order order = new Order();
        order.item = item;
        return order;
    }

    static WithNote v2(String item, String note) {
        WithNote order = new WithNote();
        order.item = item;
        order.note = note;
        return order;
    }
}

package geminga.clients;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/** Marks a method of a {@link Fixture} as a check. It is reported as feature/methodName. */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
@interface Check {
    /** The feature: a row of the table. */
    String value();

    /** The check disturbs others or is disturbed by them, so it runs afterwards, by itself. */
    boolean alone() default false;
}
